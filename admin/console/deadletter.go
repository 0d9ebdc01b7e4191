package console

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/topics/deadletter"
)

// origin is the record that a dead letter's headers name as its original. Any producer can write such headers, so
// the console offers the origin as a link or a target, and never acts on it by itself.
type origin struct {
	Topic     string
	Partition int32 // negative if it is unknown
	// Link leads to the original record, if its offset is known and the user may read it.
	Link     string
	original url.Values // the query of Link
	// Copied is false for a letter that only reports its original, and has neither key nor value.
	Copied bool
	// Group is the share group that has written the letter, if any, and job is the original as TOPIC:PARTITION:OFFSET.
	Group, job string
}

// timestampHeader has the timestamp of the original, in the dead letters of the gateway's share groups.
const timestampHeader = "__dlq.errors.timestamp"

// groupHeader names the share group of a dead letter.
const groupHeader = "__dlq.errors.group"

// With one of these parameters, a link to an original passes on its timestamp, or else that of its dead letter.
const (
	originalTime = "original-time"
	letterTime   = "letter-time"
)

var errNotOriginal = errors.New("probably not the original; the topic may have been deleted and created again")

// checkOriginal returns an error if a dead letter has led to a record that it cannot be about. A letter names its
// original only by topic name, partition and offset.
func checkOriginal(query url.Values, e browse.Entry) error {
	written, err := strconv.ParseInt(query.Get(letterTime), 10, 64)
	if err == nil && e.Timestamp > written {
		return fmt.Errorf("this record is newer than the dead letter, so it is %w", errNotOriginal)
	}
	exact, err := strconv.ParseInt(query.Get(originalTime), 10, 64)
	if err == nil && e.Timestamp != exact {
		return fmt.Errorf("the dead letter names a record with another timestamp, so this is %w", errNotOriginal)
	}
	return nil
}

// originOf returns nil unless an entry is a dead letter.
func originOf(ctx context.Context, e browse.Entry) *origin {
	topic, prefix := deadletter.Origin(func(name string) []byte { return lastHeader(e, name) })
	if topic == "" {
		return nil
	}
	o := &origin{Topic: topic, Partition: -1, Copied: e.Key.Data != nil || e.Value.Data != nil}
	if index := headerNumber(lastHeader(e, prefix+"partition")); index >= 0 && index <= math.MaxInt32 {
		o.Partition = int32(index)
	}
	o.Group = string(lastHeader(e, groupHeader))
	if offset := headerNumber(lastHeader(e, prefix+"offset")); offset >= 0 && o.Partition >= 0 && viewer.May(ctx, read, viewer.Topic(topic)) {
		o.job = failedjobs.ID{Topic: topic, Partition: o.Partition, Offset: offset}.String()
		o.original = recordQuery(topic, o.Partition, offset)
		if exact := headerNumber(lastHeader(e, timestampHeader)); exact >= 0 {
			o.original.Set(originalTime, strconv.FormatInt(exact, 10))
		} else if e.Timestamp != browse.NoTimestamp {
			o.original.Set(letterTime, strconv.FormatInt(e.Timestamp, 10))
		}
		o.Link = linkWith("message", o.original)
	}
	return o
}

// retries returns the actions that have a dead letter's record processed again. They send the letter if it is a copy,
// and otherwise the original. letter is the query that names the letter's record.
func (o *origin) retries(ctx context.Context, letter url.Values) []actionLink {
	// The form "send-again" proposes the topic of the record that it sends. With to=origin, it proposes the topic that the
	// record's headers name instead.
	record, label, to := letter, "to "+o.Topic, "origin"
	if !o.Copied {
		record, label, to = o.original, "the original to "+o.Topic, ""
	}
	if record == nil || !viewer.May(ctx, write, viewer.Topic(o.Topic)) {
		return nil
	}
	return []actionLink{
		{Label: "Send " + label, Link: linkWith("send-again", record, "to", to)},
		// In the form "produce", name is the topic to write to, and source is that of the record from which it starts.
		{Label: "Edit and send " + label, Link: linkWith("produce", record, "source", record.Get("name"), "name", o.Topic)},
	}
}

// retryLink returns the form that retries a share group's job and closes its letter, or "" if the user may not open it.
func (o *origin) retryLink(ctx context.Context) string {
	if o.Group == "" || o.job == "" || !viewer.May(ctx, read, viewer.Group(o.Group)) {
		return ""
	}
	return linkWith(retryPath, url.Values{"name": {o.Group}, "job": {o.job}})
}

// deadLetterTopic returns the topic that receives a share group's dead letters, if the user may read it.
func (gr groupReader) deadLetterTopic(ctx context.Context, group string) string {
	topic := groupconfig.DeadLetterTopic.In(groupconfig.Of(gr.settings, group))
	if topic == "" || !viewer.May(ctx, read, viewer.Topic(topic)) {
		return ""
	}
	return topic
}

// lastHeader returns the value of an entry's last header of a name, or nil.
func lastHeader(e browse.Entry, name string) (value []byte) {
	for _, h := range e.Headers {
		if string(h.Name.Data) == name {
			value = h.Value.Data
		}
	}
	return value
}

// headerNumber reads decimal digits, or Spring's big-endian integers. It is negative for anything else.
func headerNumber(value []byte) int64 {
	switch n, err := strconv.ParseInt(string(value), 10, 64); {
	case err == nil:
		return n
	case len(value) == 4:
		return int64(binary.BigEndian.Uint32(value))
	case len(value) == 8:
		return int64(binary.BigEndian.Uint64(value)) // #nosec G115 -- an overflow is negative
	}
	return -1
}
