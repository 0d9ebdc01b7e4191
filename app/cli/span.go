package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file implements the --offset flag of the "consume" command. It parses the range to read,
// resolves it to offsets in each partition, and detects when all of them have been read.

const offsetHelp = `--offset applies to each partition:
  start, end    the oldest record, or the next new one
  42            that offset
  +10, -10      ten after the start, or ten before the end
  @2026-01-31   a time: a date, RFC 3339, or Unix seconds or milliseconds
  @-1h          an hour ago
Add :end to stop at the current end, as in :end or -10:end. 10:20 stops before offset 20.
:@TIME stops before the first record at or after a time, as in @-2h:@-1h or :@2026-01-31.
After a time, a duration gives the length of the range, as in @2026-01-31:6h.`

// offsetRange is the parsed value of --offset: the range of records to read in each partition.
type offsetRange struct {
	text     string   // the flag as the user wrote it
	absolute bool     // n is an offset, not a distance from the start or end
	fromEnd  bool     // n counts back from the end; otherwise forward from the start
	n        int64    // not negative
	at       timeFlag // the start time; if set, n is not used
	toEnd    bool     // the range has an end: the earliest of the log end offset and the next two fields
	stop     int64    // the first offset not to read, or math.MaxInt64
	until    timeFlag // the end time, if set
}

// Set implements pflag.Value.
func (r *offsetRange) Set(text string) (err error) {
	*r = offsetRange{text: text, stop: math.MaxInt64}
	text, r.toEnd = strings.CutSuffix(strings.TrimSpace(text), ":end")
	now := time.Now()
	if start, until, found := strings.Cut(text, ":@"); found && !r.toEnd {
		if r.until, err = timeOrAgo(until, now); err != nil {
			return err
		}
		text, r.toEnd = start, true
	}
	if when, found := strings.CutPrefix(text, "@"); found {
		return r.setTimes(when, now)
	}
	if start, stop, found := strings.Cut(text, ":"); found && !r.toEnd {
		text, r.toEnd = start, stop != ""
		if r.toEnd {
			// Limiting numbers to 63 bits leaves room to add an offset to them without overflow.
			if r.stop, err = parse.Int(stop, 63); err != nil || strings.ContainsAny(stop, "+-") {
				return fmt.Errorf("%q does not end in :end, an offset or @TIME", r.text)
			}
		}
	}
	if word, err := parse.Enum(text, "", "start", "earliest", "oldest", "beginning", "end", "latest", "newest"); err == nil {
		r.fromEnd = slices.Contains([]string{"end", "latest", "newest"}, word)
		return nil
	}
	r.fromEnd, r.absolute = text[0] == '-', text[0] != '-' && text[0] != '+'
	if r.n, err = parse.Int(text, 63); err != nil {
		return fmt.Errorf("%q is not start, end, an offset, +N, -N or @TIME", r.text)
	}
	r.n = max(r.n, -r.n)
	if r.absolute && r.stop < r.n {
		return fmt.Errorf("the range ends at offset %d, before it starts at %d", r.stop, r.n)
	}
	return nil
}

// setTimes parses the text after a leading @. That is a start time, or START:END without a second
// @, as rpk writes a range. Times contain colons too, so it tries each colon as the separator.
func (r *offsetRange) setTimes(text string, now time.Time) (err error) {
	r.at, err = timeOrAgo(text, now)
	for i := 0; i < len(text) && err != nil && !r.toEnd; i++ {
		if text[i] == ':' { // a possible separator
			if at, until, ok := timeRange(text[:i], text[i+1:], now); ok {
				r.at, r.until, r.toEnd, err = at, until, true, nil
			}
		}
	}
	if err == nil && !r.until.IsZero() && r.until.Before(r.at.Time) {
		return fmt.Errorf("the range ends at %v, before it starts at %v", &r.until, &r.at)
	}
	return err
}

// timeRange parses the two halves of START:END. start is a time, or empty. end is a time or, after a
// start time, the length of the range.
func timeRange(start, end string, now time.Time) (at, until timeFlag, ok bool) {
	until, endErr := timeOrAgo(end, now)
	if start == "" {
		return at, until, endErr == nil
	}
	at, err := timeOrAgo(start, now)
	if err != nil {
		return at, until, false
	}
	// A value such as 30s can be a duration or a Unix time in seconds. Treat it as a duration
	// unless it is also a time that is not before the start.
	if length, err := parse.Duration(end); err == nil && length > 0 && (endErr != nil || until.Before(at.Time)) {
		return at, timeFlag{at.Add(length)}, true
	}
	return at, until, endErr == nil
}

// timeOrAgo parses a time, or a negative duration such as -1h, which counts back from now.
func timeOrAgo(text string, now time.Time) (at timeFlag, err error) {
	if !strings.HasPrefix(text, "-") {
		err = at.Set(text)
		return at, err
	}
	ago, err := parse.Duration(text)
	return timeFlag{time.UnixMilli(max(0, now.Add(ago).UnixMilli()))}, err
}

// describeTimes describes the times of the range as they were understood. It is empty if there are
// none.
func (r *offsetRange) describeTimes() string {
	var parts []string
	if !r.at.IsZero() {
		parts = append(parts, "from the time "+r.at.String())
	}
	if !r.until.IsZero() {
		parts = append(parts, "until the time "+r.until.String())
	}
	return strings.Join(parts, " ")
}

func (r *offsetRange) String() string { return r.text }

// Type implements pflag.Value.
func (r *offsetRange) Type() string { return "position" }

// offset returns the start of the range as a kgo.Offset, which franz-go resolves for each
// partition.
func (r *offsetRange) offset() kgo.Offset {
	switch {
	case !r.at.IsZero():
		return kgo.NewOffset().AfterMilli(r.at.UnixMilli())
	case r.absolute:
		return kgo.NewOffset().At(r.n)
	case r.fromEnd:
		return kgo.NewOffset().AtEnd().Relative(-r.n)
	}
	return kgo.NewOffset().AtStart().Relative(r.n)
}

// firstOffset returns the first offset to read in a partition with the given start and end offsets. If
// the range starts at a time, the caller passes the offset for that time as start.
func (r *offsetRange) firstOffset(start, end int64) int64 {
	switch {
	case r.absolute:
		return min(max(r.n, start), end)
	case r.fromEnd:
		return max(end-r.n, start)
	}
	return min(start+r.n, end)
}

type topicPartition struct {
	topic     string
	partition int32
}

// unreadRange is the range of a partition's offsets that is still to be read. end is exclusive.
type unreadRange struct{ next, end int64 }

// unreadRanges holds the partitions that have not been read to their end. It is nil if --offset
// gives no end.
type unreadRanges map[topicPartition]unreadRange

// take advances r's partition past r, and reports whether r is within the range to print.
func (unread unreadRanges) take(client *kgo.Client, r *kgo.Record) bool {
	if unread == nil {
		return true
	}
	tp := topicPartition{r.Topic, r.Partition}
	u, unfinished := unread[tp]
	if unfinished {
		unread.advance(client, tp, r.Offset+1)
	}
	return unfinished && r.Offset < u.end
}

// advance sets the next offset to read in a partition. If that reaches the end, it removes the
// partition from unread and stops fetching it.
func (unread unreadRanges) advance(client *kgo.Client, tp topicPartition, next int64) {
	if end := unread[tp].end; next < end {
		unread[tp] = unreadRange{next, end}
		return
	}
	delete(unread, tp)
	client.PauseFetchPartitions(map[string][]int32{tp.topic: {tp.partition}})
}

// resolveRanges converts --offset to a range of offsets for each selected partition of the found
// topics. If --offset gives an end, partitions with nothing to read are omitted.
func (cons *consumer) resolveRanges(ctx context.Context, admin adminClient, found kadm.TopicDetails) (unreadRanges, error) {
	starts, ends, err := offsetBounds(ctx, admin, found.Names())
	if err == nil && cons.readCommitted {
		ends, err = admin.ListCommittedOffsets(ctx, found.Names()...) // the last stable offsets
	}
	if err == nil && !cons.offsets.at.IsZero() {
		starts, err = admin.ListOffsetsAfterMilli(ctx, cons.offsets.at.UnixMilli(), found.Names()...)
	}
	stops := ends
	if err == nil && !cons.offsets.until.IsZero() {
		stops, err = admin.ListOffsetsAfterMilli(ctx, cons.offsets.until.UnixMilli(), found.Names()...)
	}
	if err != nil {
		return nil, err
	}
	unread := unreadRanges{}
	for topic, detail := range found {
		partitions := cons.partitions
		if len(partitions) == 0 {
			partitions = detail.Partitions.Numbers()
		}
		for _, p := range partitions {
			start, _ := starts.Lookup(topic, p)
			stop, _ := stops.Lookup(topic, p)
			end, exists := ends.Lookup(topic, p)
			if !exists {
				return nil, fmt.Errorf("%s has no partition %d", topic, p)
			}
			if err := cmp.Or(start.Err, stop.Err, end.Err); err != nil {
				return nil, fmt.Errorf("%s/%d: %w", topic, p, simplifyError(err))
			}
			u := unreadRange{next: cons.offsets.firstOffset(start.Offset, end.Offset), end: min(end.Offset, stop.Offset, cons.offsets.stop)}
			if u.next < u.end || !cons.offsets.toEnd {
				unread[topicPartition{topic, p}] = u
			}
		}
	}
	return unread, nil
}

// skipGaps is called when a poll returns nothing. It advances each partition past offsets that hold
// no record, so that the command does not wait forever for the end of its range. Compaction,
// retention and the gateway's record filters can remove the last records of a partition. franz-go does
// not report its position, so skipGaps finds the next record with its own Fetch requests.
func (cons *consumer) skipGaps(ctx context.Context, admin adminClient, unread unreadRanges) error {
	for tp, u := range unread {
		limited, cancel := cons.downloads.WithTimeout(ctx, cons.timeout)
		next, err := cons.nextRecord(limited, admin, tp, u)
		whyEnded := context.Cause(limited)
		cancel()
		if err != nil {
			return fmt.Errorf("%s/%d: %w", tp.topic, tp.partition, simplifyError(cmp.Or(whyEnded, err)))
		}
		unread.advance(admin.kgoClient, tp, next)
		if next < u.end {
			return nil // the client has records to deliver
		}
	}
	return nil
}

// nextRecord returns the offset of the partition's first unread record, or u.end if there is none.
func (cons *consumer) nextRecord(ctx context.Context, admin adminClient, tp topicPartition, u unreadRange) (int64, error) {
	found, err := existingTopics(ctx, admin, tp.topic)
	if err != nil {
		return 0, err
	}
	starts, err := admin.ListStartOffsets(ctx, tp.topic)
	if err != nil {
		return 0, err
	}
	leader := admin.kgoClient.Broker(int(found[tp.topic].Partitions[tp.partition].Leader))
	for next := max(u.next, starts[tp.topic][tp.partition].Offset); next < u.end; {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = tp.partition, next, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: tp.topic, TopicID: found[tp.topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		protocol.FailAtUnreadable(req)
		if cons.readCommitted {
			req.IsolationLevel = 1 // read_committed
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			return next, err
		}
		fetched, after := kgo.ProcessFetchPartition(
			kgo.ProcessFetchPartitionOpts{Offset: next, KeepControlRecords: true, IsolationLevel: cons.isolation(), Topic: tp.topic, Partition: tp.partition},
			&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		switch {
		case len(fetched.Records) > 0:
			return fetched.Records[0].Offset, nil
		case fetched.Err != nil || after <= next:
			return next, fetched.Err
		}
		next = after
	}
	return u.end, nil
}
