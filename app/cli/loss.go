package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/health/problem"
)

const nothingLost = "has no loss to accept; nothing was changed"

// topicsAcceptLoss returns the "topics accept-loss" command. When the gateway finds that Iggy, its
// storage server, has lost records of a partition, it fails requests for that partition with
// KAFKA_STORAGE_ERROR. This command lets an operator accept the loss, so that the partition is
// served again.
func topicsAcceptLoss(o *options) *cobra.Command {
	var (
		partition int32
		execute   bool
	)
	c := &cobra.Command{
		Use:   "accept-loss TOPIC [--partition N]",
		Short: "Serve partitions again that have lost records",
		Long: "Serve a partition again that the gateway rejects because Iggy has lost records.\n" +
			"New records get the offsets of the lost ones, so restore a backup instead if there\n" +
			"is one. A later loss stops the partition again. The command also gives up the first\n" +
			"run of records that Iggy cannot read: consumers then skip their offsets.\n\n" +
			"On either backend, it ends the report that a partition has lost its first records.\n" +
			"Replicas then delete their copies of those, which may be the only ones. Save them\n" +
			"first, by running \"consume TOPIC -p N -o :end --json\" against a replica.\n\n" +
			"Without --partition, the command takes every partition of the topic that has a loss.\n" +
			"Without --execute, it only shows what is lost, and where each log continues.",
		Example: "  kafka-gateway topics accept-loss orders\n  kafka-gateway topics accept-loss orders --partition 3 --execute",
		Args:    requireOneName("topic"),
	}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		topics, err := admin.ListTopics(ctx, args[0])
		if err != nil {
			return nil, err
		}
		losses := topicLosses{admin: admin, name: args[0], detail: topics[args[0]], execute: execute}
		if c.Flags().Changed("partition") {
			return losses.report(ctx, fmt.Sprintf("%s/%d", args[0], partition), []int32{partition})
		}
		if err := losses.detail.Err; err != nil {
			var report changeReport
			report.add(args[0], nothingLost, err)
			return report.resultAndErrors()
		}
		return losses.report(ctx, args[0], slices.Sorted(maps.Keys(losses.detail.Partitions)))
	})
	c.Flags().Int32VarP(&partition, "partition", "p", 0, "the partition that has lost records (default: all of the topic)")
	c.Flags().BoolVar(&execute, "execute", false, "accept the loss instead of only showing it")
	return c
}

// topicLosses shows the losses of one topic, or accepts them if execute is true.
type topicLosses struct {
	admin   adminClient
	name    string
	detail  kadm.TopicDetail
	execute bool
}

// report has a line for each of the partitions that has a loss or an error. If none has, its only line is about subject.
func (t topicLosses) report(ctx context.Context, subject string, partitions []int32) (result, error) {
	var (
		report        changeReport
		shown, failed bool
	)
	for _, partition := range partitions {
		description, err := t.resolve(ctx, partition, t.execute)
		name := fmt.Sprintf("%s/%d", t.name, partition)
		outcome := "served again"
		if problem.IsLostStart(description) { // the rest of the partition has always been served
			outcome = "cleared of its reported loss"
		}
		switch {
		case err != nil:
			report.add(name, nothingLost, err)
		case description == "":
		case t.execute:
			report.add(name, t.afterAccepting(ctx, partition, outcome)+": "+description, nil)
		default:
			report.add(name, "would be "+outcome+": "+description, nil)
		}
		shown, failed = shown || description != "", failed || err != nil
	}
	switch {
	case failed:
	case !shown:
		report.add(subject, nothingLost, nil)
	case !t.execute:
		return resultWithNote{report, "nothing was changed; add --execute to accept the loss"}, nil
	}
	return report.resultAndErrors()
}

// afterAccepting returns the state of a partition in which one loss was accepted. It may have others.
func (t topicLosses) afterAccepting(ctx context.Context, partition int32, outcome string) string {
	switch more, err := t.resolve(ctx, partition, false); {
	case err != nil:
		return fmt.Sprintf("could not be checked for a further loss (%v), but this one is accepted", err)
	case more != "":
		return "has a further loss, so repeat the command; this one is accepted"
	}
	return "is " + outcome
}

// resolve returns a description of the records that a partition has lost, or "" if there is no
// loss. Kafka has no request for this, so the gateway reuses ElectLeaders: a preferred election
// only returns the description, as an error message, and an unclean election also accepts the loss.
// accept selects the unclean election.
func (t topicLosses) resolve(ctx context.Context, partition int32, accept bool) (string, error) {
	admin, topic := t.admin, t.name
	// On a Kafka broker, the request would really elect a leader, unless the preferred replica already leads. So if
	// another replica leads, send the request only if the partition fails with a storage error.
	if p := t.detail.Partitions[partition]; len(p.Replicas) == 0 || p.Leader != p.Replicas[0] {
		if failed, err := storageFailed(ctx, admin, topic, partition); !failed {
			return "", err
		}
	}
	// lossErr is the error with which the gateway's response reports a loss. It is nil for an unclean
	// election, which succeeds and has the description as its message.
	electionType, lossErr := kadm.ElectPreferredReplica, error(kerr.PreferredLeaderNotAvailable)
	if accept {
		electionType, lossErr = kadm.ElectLiveReplica, nil
	}
	results, err := admin.ElectLeaders(ctx, electionType, kadm.TopicsSet{topic: {partition: {}}})
	if err != nil {
		return "", err
	}
	switch r, ok := results[topic][partition]; {
	case !ok:
		return "", errors.New("the response omits the partition")
	case errors.Is(r.Err, lossErr):
		return cmp.Or(r.ErrMessage, "it is not known which records are lost"), nil
	case errors.Is(r.Err, kerr.KafkaStorageError) && r.ErrMessage != "": // the gateway knows another reason
		return "", withMessage(r.Err, r.ErrMessage)
	case errors.Is(r.Err, kerr.ElectionNotNeeded), errors.Is(r.Err, kerr.KafkaStorageError):
		// Either the partition has just recovered, or it fails for another reason than lost
		// records.
		if failed, err := storageFailed(ctx, admin, topic, partition); !failed {
			return "", err
		}
		return "", withMessage(kerr.KafkaStorageError, "the partition is not served, and accepting a loss does not help; see the gateway's log")
	default:
		return "", cmp.Or(withMessage(r.Err, r.ErrMessage), errors.New("the cluster has elected a leader; it is not a gateway"))
	}
}

// storageFailed reports whether requests for a partition get KAFKA_STORAGE_ERROR.
func storageFailed(ctx context.Context, admin adminClient, topic string, partition int32) (bool, error) {
	ends, err := admin.ListEndOffsets(ctx, topic)
	switch end, ok := ends.Lookup(topic, partition); {
	case !ok:
		return false, cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	case errors.Is(end.Err, kerr.KafkaStorageError):
		return true, nil
	default:
		return false, end.Err
	}
}
