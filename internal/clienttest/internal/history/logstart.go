package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Undeleted is a log start offset that went back, or a record from before it.
const Undeleted Kind = "undeleted"

const (
	shrinkingRecordSize = 2000
	// retainedRecords is about how many records fit in retention.bytes.
	retainedRecords = 8
)

// shrinkingLog is a partition with one writer, whose oldest records are deleted.
type shrinkingLog struct {
	topic
	// start is the highest log start offset that was acknowledged or read.
	start int64
	// records are the acknowledged ones from start on.
	records []Record
	sent    int
}

func paddedValue(v Value) string { return fmt.Sprintf("%-*v", shrinkingRecordSize, v) }

func (l *shrinkingLog) write(ctx context.Context, client *kgo.Client) error {
	l.sent++
	value := Value{Sequence: l.sent}
	offset, err := l.produce(ctx, client, 0, nil, newBatch(paddedValue(value)))
	if err == nil {
		l.records = append(l.records, Record{Value: value, Position: Position{Partition: 0, Offset: offset}})
	}
	return err
}

// check reads the log at its start. Records from the offset keep on must not be deleted.
func (l *shrinkingLog) check(ctx context.Context, client *kgo.Client, keep int64) error {
	start, _, err := l.listOffset(ctx, client, 0, earliest)
	if err != nil {
		return err
	}
	if start < l.start {
		return anomalyf(Undeleted, "the log start offset went back from %d to %d", l.start, start)
	}
	if i := slices.IndexFunc(l.records, func(r Record) bool { return keep <= r.Offset && r.Offset < start }); i >= 0 {
		return anomalyf(Lost, "%v must be kept, but the log starts at offset %d", l.records[i], start)
	}
	l.start, l.records = start, slices.DeleteFunc(l.records, func(r Record) bool { return r.Offset < start })
	if start > 0 {
		if _, _, err := l.fetch(ctx, client, Position{Partition: 0, Offset: start - 1}); err == nil {
			return anomalyf(Undeleted, "offset %d can be fetched, although the log starts after it", start-1)
		} else if !errors.Is(err, kerr.OffsetOutOfRange) {
			return err
		}
	}
	if len(l.records) == 0 {
		return nil
	}
	return l.expect(ctx, client, l.records[0].Position, paddedValue(l.records[0].Value))
}

// StartDeleter starts a client that writes records, and deletes all but the last two with DeleteRecords.
func (w *Workload) StartDeleter(t testing.TB) {
	t.Helper()
	// Short segments let the embedded store delete files.
	l := &shrinkingLog{topic: w.createTopic(t, w.input.name+"-deleted", 1, map[string]*string{"segment.ms": new("3000")})}
	var requested int64
	w.Repeat("deleter", func(ctx context.Context, client *kgo.Client) error {
		// Checking first keeps a deletion from hiding that an earlier one was lost.
		if err := l.check(ctx, client, requested); err != nil {
			return err
		}
		if err := l.write(ctx, client); err != nil || len(l.records) <= 2 {
			return err
		}
		requested = l.records[len(l.records)-2].Offset
		return l.deleteBefore(ctx, client, requested)
	})
}

func (l *shrinkingLog) deleteBefore(ctx context.Context, client *kgo.Client, offset int64) error {
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: l.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
	if err == nil {
		l.start = offset
	}
	return err
}

// StartRetention starts a client that writes to a topic with retention.bytes. The log must keep
// half of that, and soon shrink to twice as much. The broker must apply retention often.
func (w *Workload) StartRetention(t testing.TB) {
	t.Helper()
	l := &shrinkingLog{topic: w.createTopic(t, w.input.name+"-retained", 1, map[string]*string{
		"retention.bytes": new(strconv.Itoa(retainedRecords * shrinkingRecordSize)), "segment.ms": new("100"),
	})}
	w.Repeat("retention", func(ctx context.Context, client *kgo.Client) error {
		// The size includes writes that failed, so the end comes from a write that follows them.
		if err := l.write(ctx, client); err != nil {
			return err
		}
		if err := l.check(ctx, client, l.records[len(l.records)-1].Offset+1-retainedRecords/2); err != nil {
			return err
		}
		if len(l.records) > 2*retainedRecords {
			return fmt.Errorf("retention has left %d records instead of %d", len(l.records), retainedRecords)
		}
		return nil
	})
}
