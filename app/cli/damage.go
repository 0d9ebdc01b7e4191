package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// damageFinder finds out why a consumer without an end has stopped before the end of a partition. At records that cannot
// be read, the gateway lets a consumer wait without an error. With an end, skipGaps meets that error itself.
type damageFinder struct {
	// unchecked has the topics until the positions at which the consumer began have been looked up.
	unchecked kadm.TopicDetails
	// positions has what was left of each partition after its last record. The range is empty once it has been checked.
	positions unreadRanges
}

func newDamageFinder(topics kadm.TopicDetails) damageFinder {
	return damageFinder{unchecked: topics, positions: unreadRanges{}}
}

// observe notes how far a poll has come.
func (d *damageFinder) observe(fetches kgo.Fetches) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			d.positions[topicPartition{p.Topic, p.Partition}] = unreadRange{next: p.Records[n-1].Offset + 1, end: p.HighWatermark}
		}
	})
}

// check is called when the consumer is idle. It fetches once at each position that is not the end of its partition.
// Damage is an error with --num, and otherwise a warning, because the other partitions may get more records. Other
// failures are left to the client, which retries.
func (d *damageFinder) check(ctx context.Context, cons *consumer, admin adminClient, notes io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, cons.timeout)
	defer cancel()
	d.addFirstPositions(ctx, cons, admin)
	for tp, u := range d.positions {
		if u.next >= u.end {
			continue
		}
		d.positions[tp] = unreadRange{}
		offset, err := cons.nextRecord(ctx, admin, tp, u)
		if !errors.Is(err, kerr.KafkaStorageError) {
			continue
		}
		err = fmt.Errorf("%s/%d cannot be read at offset %d: %w", tp.topic, tp.partition, offset, simplifyError(err))
		if cons.limit > 0 {
			return err
		}
		fmt.Fprintln(notes, "kafka-gateway: warning:", printableMessage(err.Error()))
	}
	return nil
}

// addFirstPositions adds the partitions that have delivered no record yet. Only its first call does anything.
func (d *damageFinder) addFirstPositions(ctx context.Context, cons *consumer, admin adminClient) {
	if d.unchecked == nil {
		return
	}
	first, _ := cons.resolveRanges(ctx, admin, d.unchecked) // none after an error
	d.unchecked = nil
	var commits kadm.OffsetResponses
	if cons.group != "" {
		commits, _ = admin.FetchOffsets(ctx, cons.group)
	}
	for tp, u := range first {
		if commit, found := commits.Lookup(tp.topic, tp.partition); found && commit.At >= 0 {
			u.next = commit.At
		}
		if _, delivered := d.positions[tp]; !delivered {
			d.positions[tp] = u
		}
	}
}
