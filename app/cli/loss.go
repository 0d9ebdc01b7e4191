package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const nothingLost = "has no loss to accept; nothing was changed"

func topicsAcceptLoss(o *options) *cobra.Command {
	var (
		partition int32
		execute   bool
	)
	c := &cobra.Command{
		Use:   "accept-loss TOPIC --partition N",
		Short: "Serve a partition again that has lost records",
		Long: "Serve a partition again that the gateway rejects because Iggy has lost records.\n" +
			"New records get the offsets of the lost ones, so restore a backup instead if there\n" +
			"is one. A later loss stops the partition again. Without --execute, the command only\n" +
			"shows what is lost.",
		Example: "  kafka-gateway topics accept-loss orders --partition 3\n  kafka-gateway topics accept-loss orders --partition 3 --execute",
		Args:    one("topic"),
	}
	c.RunE = o.does(func(ctx context.Context, admin cluster, args []string) (result, error) {
		if !c.Flags().Changed("partition") {
			return nil, UsageError{errors.New("topics accept-loss needs --partition")}
		}
		lost, err := resolveLoss(ctx, admin, args[0], partition, execute)
		var d done
		name := fmt.Sprintf("%s/%d", args[0], partition)
		switch {
		case lost == "":
			d.note(name, nothingLost, err)
		case execute:
			d.note(name, "is served again: "+lost, nil)
		default:
			d.note(name, "would be served again: "+lost, nil)
			return annotated{d, "nothing was changed; add --execute to accept the loss"}, nil
		}
		return d.outcome()
	})
	c.Flags().Int32VarP(&partition, "partition", "p", 0, "the partition that has lost records")
	c.Flags().BoolVar(&execute, "execute", false, "accept the loss instead of only showing it")
	return c
}

// resolveLoss describes what a partition has lost, or returns "" if that is nothing. With accept,
// it sends the unclean election that accepts the loss. The gateway responds to a preferred
// election with the same description, and changes nothing.
func resolveLoss(ctx context.Context, admin cluster, topic string, partition int32, accept bool) (string, error) {
	// A Kafka broker would really hold the election, so only a failed partition gets one.
	if failed, err := storageFailed(ctx, admin, topic, partition); !failed {
		return "", err
	}
	how, lost := kadm.ElectPreferredReplica, error(kerr.PreferredLeaderNotAvailable)
	if accept {
		how, lost = kadm.ElectLiveReplica, nil
	}
	results, err := admin.ElectLeaders(ctx, how, kadm.TopicsSet{topic: {partition: {}}})
	if err != nil {
		return "", err
	}
	switch r, ok := results[topic][partition]; {
	case !ok:
		return "", errors.New("the response omits the partition")
	case errors.Is(r.Err, lost):
		return cmp.Or(r.ErrMessage, "it is not known which records are lost"), nil
	case errors.Is(r.Err, kerr.ElectionNotNeeded), errors.Is(r.Err, kerr.KafkaStorageError):
		// Either it has just recovered, or it fails for another reason.
		if failed, err := storageFailed(ctx, admin, topic, partition); !failed {
			return "", err
		}
		return "", withMessage(kerr.KafkaStorageError, "the partition is not served, and accepting a loss does not help; see the gateway's log")
	default:
		return "", cmp.Or(withMessage(r.Err, r.ErrMessage), errors.New("the cluster has elected a leader; it is not a gateway"))
	}
}

// storageFailed reports whether requests for a partition get KAFKA_STORAGE_ERROR.
func storageFailed(ctx context.Context, admin cluster, topic string, partition int32) (bool, error) {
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
