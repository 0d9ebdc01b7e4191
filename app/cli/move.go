package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// topicsMove returns the "topics move" command, which sends AlterPartitionReassignments. When
// several gateways are active, that request chooses the gateway that leads a partition.
func topicsMove(o *options) *cobra.Command {
	c := &cobra.Command{
		Use: "move TOPIC...", Short: "Assign partitions to a gateway, or remove their assignment", Args: requireNames("topic"),
		Long: "Assign partitions to a gateway. Write TOPIC:0,1,2 for some of a topic's partitions.\n" +
			"With --cancel, the controller places them again. On Kafka, that cancels a reassignment\nin progress.",
		Example: "  kafka-gateway topics move orders:0,1 --to 2\n  kafka-gateway topics move orders --cancel",
	}
	to := c.Flags().Int32Slice("to", nil, "node ID of the gateway; on Kafka, those of all replicas")
	cancel := c.Flags().Bool("cancel", false, "remove the assignment")
	c.MarkFlagsMutuallyExclusive("to", "cancel")
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if len(*to) == 0 && !*cancel {
			return nil, UsageError{errors.New("topics move needs --to or --cancel")}
		}
		req, err := planMove(ctx, admin, args, *to)
		if err != nil {
			return nil, err
		}
		responses, err := admin.AlterPartitionAssignments(ctx, req)
		if err != nil {
			return nil, addNamesIfDenied(err, args...)
		}
		var report changeReport
		for _, a := range responses.Sorted() {
			switch name, err := fmt.Sprintf("%s/%d", a.Topic, a.Partition), withMessage(a.Err, a.ErrMessage); {
			case errors.Is(err, kerr.NoReassignmentInProgress):
				report.add(name, "has no assignment", nil)
			case *cancel:
				report.add(name, "assignment removed", err)
			default:
				report.add(name, fmt.Sprint("assigned to ", *to), err)
			}
		}
		return report.resultAndErrors()
	})
	return c
}

// planMove builds the request that assigns the partitions in args to the given brokers, or cancels
// their assignment if replicas is nil. It refuses to change the number of replicas, because on a
// Kafka cluster a shorter list would delete the other replicas.
func planMove(ctx context.Context, admin adminClient, args []string, replicas []int32) (req kadm.AlterPartitionAssignmentsReq, _ error) {
	found, err := existingTopics(ctx, admin, topicsOf(args)...)
	if err != nil {
		return nil, err
	}
	chosen, err := parsePartitions(args, func(topic string) []int32 { return found[topic].Partitions.Numbers() })
	if errors.As(err, new(UsageError)) { // the message of parsePartitions refers to --topic, which this command lacks
		return nil, UsageError{errors.New("write each argument as TOPIC or TOPIC:0,1,2")}
	} else if err != nil {
		return nil, err
	}
	for _, topic := range chosen.Sorted() {
		for _, p := range topic.Partitions {
			// A gateway's Metadata response repeats its ID once for each replica in Iggy, its storage
			// server. Remove the repeats.
			current := slices.Compact(found[topic.Topic].Partitions[p].Replicas)
			if replicas != nil && len(current) > 0 && len(current) != len(replicas) {
				return nil, fmt.Errorf("%s/%d is on %v, so --to must name exactly as many brokers", topic.Topic, p, current)
			}
			req.Assign(topic.Topic, p, replicas)
		}
	}
	return req, nil
}
