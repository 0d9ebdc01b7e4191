// Package migratetest fills the source of a migration, and checks the copy with an ordinary
// consumer, which shares no code with the migration.
package migratetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Patience is how long tests wait for an event.
const Patience = 5 * time.Minute

// Await polls until done, and fails after Patience.
func Await(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Patience); !done(); time.Sleep(20 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

// Side is a source or a target.
type Side struct {
	Addr   string
	Client *kgo.Client
	Admin  *kadm.Client
}

// Connect returns a Side that lasts as long as the test.
func Connect(t testing.TB, addr string) *Side {
	s := &Side{Addr: addr}
	s.Client = s.NewClient(t)
	s.Admin = kadm.NewClient(s.Client)
	return s
}

// NewClient returns another client, which produces to the partitions that records name.
func (s *Side) NewClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(s.Addr, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.ProducerBatchMaxBytes(16 << 20), kgo.DisableClientMetrics(),
	}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// Create creates a topic with configs of the form name=value.
func (s *Side) Create(t testing.TB, topic string, partitions int32, configs ...string) {
	set := map[string]*string{}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		set[name] = &value
	}
	_, err := s.Admin.CreateTopic(t.Context(), partitions, 1, set, topic)
	require.NoError(t, err)
	Await(t, "topic "+topic, func() bool {
		ends, err := s.Admin.ListEndOffsets(t.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == int(partitions)
	})
}

// Delete deletes a topic.
func (s *Side) Delete(t testing.TB, topic string) {
	_, err := s.Admin.DeleteTopic(t.Context(), topic)
	require.NoError(t, err)
	s.Client.PurgeTopicsFromClient(topic)
}

// Numbered returns records with distinct values, numbered from first on.
func Numbered(topic string, partition int32, first, count int) (records []*kgo.Record) {
	for i := first; i < first+count; i++ {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: partition, Key: fmt.Append(nil, "key ", i%7), Value: fmt.Append(nil, "value ", i),
			Timestamp: time.Now().Add(-time.Duration(i%50) * time.Minute),
		})
	}
	return records
}

// Produce writes records.
func (s *Side) Produce(t testing.TB, records ...*kgo.Record) {
	require.NoError(t, s.Client.ProduceSync(t.Context(), records...).FirstErr())
}

// Trim deletes a partition's records before an offset.
func (s *Side) Trim(t testing.TB, topic string, partition int32, before int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, before, -1)
	deleted, err := s.Admin.DeleteRecords(t.Context(), offsets)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
}

// Commit commits an offset for a group without members.
func (s *Side) Commit(t testing.TB, group, topic string, partition int32, offset int64) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: -1, Metadata: fmt.Sprint("at ", offset)})
	Await(t, "the coordinator of "+group, func() bool { return s.Admin.CommitAllOffsets(t.Context(), group, offsets) == nil })
}

// Committed returns a group's offset, whose At is -1 if there is none.
func (s *Side) Committed(t testing.TB, group, topic string, partition int32) kadm.Offset {
	fetched := s.Admin.FetchManyOffsets(t.Context(), group)[group]
	require.NoError(t, fetched.Err)
	if o, ok := fetched.Fetched.Lookup(topic, partition); ok {
		return o.Offset
	}
	return kadm.Offset{At: -1}
}

// Configs returns a topic's effective configs.
func (s *Side) Configs(t testing.TB, topic string) map[string]string {
	described, err := s.Admin.DescribeTopicConfigs(t.Context(), topic)
	require.NoError(t, err)
	require.NoError(t, described[0].Err)
	configs := map[string]string{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	return configs
}

// Log is a partition's committed records.
type Log []*kgo.Record

// Read returns a topic's committed records by partition.
func (s *Side) Read(t testing.TB, topic string) map[int32]Log {
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	client := s.NewClient(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, topic)
	require.NoError(t, err)
	ends, err := kadm.NewClient(client).ListCommittedOffsets(ctx, topic)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	logs, next := map[int32]Log{}, map[int32]int64{}
	for partition, end := range ends[topic] {
		for logs[partition] = append(Log{}, logs[partition]...); max(next[partition], starts[topic][partition].Offset) < end.Offset; {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				next[r.Partition] = r.Offset + 1
				if !r.Attrs.IsControl() {
					logs[r.Partition] = append(logs[r.Partition], r)
				}
			})
			require.NoError(t, ctx.Err(), "reading %s/%d up to %d", topic, partition, end.Offset)
		}
	}
	return logs
}

// Contents describes everything that a copy must keep.
func (l Log) Contents() []string {
	field := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return `"` + string(b) + `"`
	}
	contents := make([]string, len(l))
	for i, r := range l {
		contents[i] = fmt.Sprint(field(r.Key), "=", field(r.Value), " at ", r.Timestamp.UnixMilli())
		for _, h := range r.Headers {
			contents[i] += " " + h.Key + ":" + field(h.Value)
		}
	}
	return contents
}

// From returns what a consumer at an offset reads.
func (l Log) From(offset int64) Log {
	for len(l) > 0 && l[0].Offset < offset {
		l = l[1:]
	}
	return l
}

// RequireCopy checks that the target has exactly the source's committed records, and that each
// group reads the same records on both sides.
func RequireCopy(t testing.TB, source, target *Side, topic string, groups ...string) {
	t.Helper()
	want, got := source.Read(t, topic), target.Read(t, topic)
	require.Len(t, got, len(want), "partitions of %s", topic)
	for partition := range want {
		require.Equal(t, want[partition].Contents(), got[partition].Contents(), "%s/%d", topic, partition)
		for _, group := range groups {
			from, to := source.Committed(t, group, topic, partition), target.Committed(t, group, topic, partition)
			require.Equal(t, from.At < 0, to.At < 0, "whether %s has an offset for %s/%d", group, topic, partition)
			require.Len(t, got[partition].From(to.At), len(want[partition].From(from.At)), "records that %s has yet to read in %s/%d", group, topic, partition)
			require.Equal(t, from.Metadata, to.Metadata)
		}
	}
}

// RequireMirror is RequireCopy, and checks that records, log bounds and groups have the same offsets on both sides.
func RequireMirror(t testing.TB, source, target *Side, topic string, groups ...string) {
	t.Helper()
	RequireCopy(t, source, target, topic, groups...)
	require.Equal(t, source.offsets(t, topic, groups), target.offsets(t, topic, groups), topic)
}

func (s *Side) offsets(t testing.TB, topic string, groups []string) map[string][]int64 {
	starts, err := s.Admin.ListStartOffsets(t.Context(), topic)
	require.NoError(t, err)
	ends, err := s.Admin.ListEndOffsets(t.Context(), topic)
	require.NoError(t, err)
	all := map[string][]int64{}
	for partition, log := range s.Read(t, topic) {
		add := func(what string, offset int64) {
			key := fmt.Sprint(what, " of partition ", partition)
			all[key] = append(all[key], offset)
		}
		add("start", starts[topic][partition].Offset)
		add("end", ends[topic][partition].Offset)
		for _, r := range log {
			add("records", r.Offset)
		}
		for _, group := range groups {
			add(group, s.Committed(t, group, topic, partition).At)
		}
	}
	return all
}
