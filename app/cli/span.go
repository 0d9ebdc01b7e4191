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
	toEnd    bool     // the range has an end: the current log end offset, stop or until, whichever is first
	stop     int64    // the first offset not to read, or math.MaxInt64
	until    timeFlag // the end time, if set
}

// Set implements pflag.Value.
func (s *offsetRange) Set(text string) (err error) {
	*s = offsetRange{text: text, stop: math.MaxInt64}
	text, s.toEnd = strings.CutSuffix(strings.TrimSpace(text), ":end")
	now := time.Now()
	if start, until, found := strings.Cut(text, ":@"); found && !s.toEnd {
		if s.until, err = timeOrAgo(until, now); err != nil {
			return err
		}
		text, s.toEnd = start, true
	}
	if when, found := strings.CutPrefix(text, "@"); found {
		return s.setTimes(when, now)
	}
	if start, stop, found := strings.Cut(text, ":"); found && !s.toEnd {
		if text, s.toEnd = start, stop != ""; s.toEnd {
			// Limiting numbers to 63 bits leaves room to add an offset to them without overflow.
			if s.stop, err = parse.Int(stop, 63); err != nil || strings.ContainsAny(stop, "+-") {
				return fmt.Errorf("%q does not end in :end, an offset or @TIME", s.text)
			}
		}
	}
	if word, err := parse.Enum(text, "", "start", "earliest", "oldest", "beginning", "end", "latest", "newest"); err == nil {
		s.fromEnd = slices.Contains([]string{"end", "latest", "newest"}, word)
		return nil
	}
	s.fromEnd, s.absolute = text[0] == '-', text[0] != '-' && text[0] != '+'
	if s.n, err = parse.Int(text, 63); err != nil {
		return fmt.Errorf("%q is not start, end, an offset, +N, -N or @TIME", s.text)
	}
	if s.n = max(s.n, -s.n); s.absolute && s.stop < s.n {
		return fmt.Errorf("the range ends at offset %d, before it starts at %d", s.stop, s.n)
	}
	return nil
}

// setTimes parses the text after a leading @. That is a start time, or START:END without a second
// @, as rpk writes a range. Times contain colons too, so it tries each colon as the separator.
func (s *offsetRange) setTimes(text string, now time.Time) (err error) {
	s.at, err = timeOrAgo(text, now)
	for i := 0; i < len(text) && err != nil && !s.toEnd; i++ {
		if text[i] == ':' { // a possible separator
			if at, until, ok := timeRange(text[:i], text[i+1:], now); ok {
				s.at, s.until, s.toEnd, err = at, until, true, nil
			}
		}
	}
	if err == nil && !s.until.IsZero() && s.until.Before(s.at.Time) {
		return fmt.Errorf("the range ends at %v, before it starts at %v", &s.until, &s.at)
	}
	return err
}

// timeRange reads an optional start, and an end that is a time or the length of the range.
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

// timeOrAgo reads a time, or a negative duration from now.
func timeOrAgo(text string, now time.Time) (m timeFlag, err error) {
	if !strings.HasPrefix(text, "-") {
		err = m.Set(text)
		return m, err
	}
	ago, err := parse.Duration(text)
	return timeFlag{time.UnixMilli(max(0, now.Add(ago).UnixMilli()))}, err
}

// describeTimes describes the times of the range as they were understood. It is empty if there are
// none.
func (s *offsetRange) describeTimes() string {
	var parts []string
	if !s.at.IsZero() {
		parts = append(parts, "from the time "+s.at.String())
	}
	if !s.until.IsZero() {
		parts = append(parts, "until the time "+s.until.String())
	}
	return strings.Join(parts, " ")
}

func (s *offsetRange) String() string { return s.text }

// Type implements pflag.Value.
func (s *offsetRange) Type() string { return "position" }

// offset returns the start of the range as a kgo.Offset, which franz-go resolves for each
// partition.
func (s *offsetRange) offset() kgo.Offset {
	switch {
	case !s.at.IsZero():
		return kgo.NewOffset().AfterMilli(s.at.UnixMilli())
	case s.absolute:
		return kgo.NewOffset().At(s.n)
	case s.fromEnd:
		return kgo.NewOffset().AtEnd().Relative(-s.n)
	}
	return kgo.NewOffset().AtStart().Relative(s.n)
}

// firstOffset returns the first offset to read in a partition with the given start and end offsets. If
// the range starts at a time, the caller passes the offset for that time as start.
func (s *offsetRange) firstOffset(start, end int64) int64 {
	switch {
	case s.absolute:
		return min(max(s.n, start), end)
	case s.fromEnd:
		return max(end-s.n, start)
	}
	return min(start+s.n, end)
}

type topicPartition struct {
	topic     string
	partition int32
}

// unreadRange is the range of a partition's offsets that is still to be read. end is exclusive.
type unreadRange struct{ next, end int64 }

// unreadRanges holds the partitions that have not been read to their end. Nil means that the
// consumer has no end.
type unreadRanges map[topicPartition]unreadRange

// take records that r has been fetched, and reports whether it is within the range to print.
func (unread unreadRanges) take(client *kgo.Client, r *kgo.Record) bool {
	if unread == nil {
		return true
	}
	at := topicPartition{r.Topic, r.Partition}
	u, unfinished := unread[at]
	if unfinished {
		unread.advance(client, at, r.Offset+1)
	}
	return unfinished && r.Offset < u.end
}

// advance sets the next offset to read in a partition. If that reaches the end, it removes the
// partition from unread and stops fetching it.
func (unread unreadRanges) advance(client *kgo.Client, at topicPartition, next int64) {
	if end := unread[at].end; next < end {
		unread[at] = unreadRange{next, end}
		return
	}
	delete(unread, at)
	client.PauseFetchPartitions(map[string][]int32{at.topic: {at.partition}})
}

// resolveRanges finds the offsets at which each chosen partition starts and currently ends.
func (k *consumer) resolveRanges(ctx context.Context, admin adminClient, found kadm.TopicDetails) (unreadRanges, error) {
	starts, ends, err := offsetBounds(ctx, admin, found.Names())
	if err == nil && k.readCommitted {
		ends, err = admin.ListCommittedOffsets(ctx, found.Names()...) // the last stable offsets
	}
	if err == nil && !k.offsets.at.IsZero() {
		starts, err = admin.ListOffsetsAfterMilli(ctx, k.offsets.at.UnixMilli(), found.Names()...)
	}
	stops := ends
	if err == nil && !k.offsets.until.IsZero() {
		stops, err = admin.ListOffsetsAfterMilli(ctx, k.offsets.until.UnixMilli(), found.Names()...)
	}
	if err != nil {
		return nil, err
	}
	unread := unreadRanges{}
	for topic, detail := range found {
		partitions := k.partitions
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
			if u := (unreadRange{k.offsets.firstOffset(start.Offset, end.Offset), min(end.Offset, stop.Offset, k.offsets.stop)}); u.next < u.end || !k.offsets.toEnd {
				unread[topicPartition{topic, p}] = u
			}
		}
	}
	return unread, nil
}

// skipGaps is called when a poll returns nothing. It advances each partition past offsets that hold
// no record, so that the command does not wait forever for the end of its range. Compaction,
// retention and record filters can remove the last records of a partition, and franz-go does not
// report its position, so skipGaps finds the next record with its own Fetch requests.
func (k *consumer) skipGaps(ctx context.Context, admin adminClient, unread unreadRanges) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	for at, u := range unread {
		next, err := k.nextRecord(ctx, admin, at, u)
		if err != nil {
			return fmt.Errorf("%s/%d: %w", at.topic, at.partition, simplifyError(err))
		}
		unread.advance(admin.kgoClient, at, next)
		if next < u.end {
			return nil // the client has records to deliver
		}
	}
	return nil
}

// nextRecord returns the offset of the first unread record, or the end if there is none.
func (k *consumer) nextRecord(ctx context.Context, admin adminClient, at topicPartition, u unreadRange) (int64, error) {
	found, err := existingTopics(ctx, admin, at.topic)
	if err != nil {
		return 0, err
	}
	starts, err := admin.ListStartOffsets(ctx, at.topic)
	if err != nil {
		return 0, err
	}
	leader := admin.kgoClient.Broker(int(found[at.topic].Partitions[at.partition].Leader))
	for next := max(u.next, starts[at.topic][at.partition].Offset); next < u.end; {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = at.partition, next, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: at.topic, TopicID: found[at.topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		if k.readCommitted {
			req.IsolationLevel = 1 // read_committed
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			return next, err
		}
		fetched, after := kgo.ProcessFetchPartition(
			kgo.ProcessFetchPartitionOpts{Offset: next, KeepControlRecords: true, IsolationLevel: k.isolation(), Topic: at.topic, Partition: at.partition},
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
