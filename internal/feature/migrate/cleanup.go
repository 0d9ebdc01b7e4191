package migrate

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// cleanup is how a topic removes records.
type cleanup struct {
	compacts, deletes bool
	// bytes is the limit of a partition's size, or -1.
	bytes int64
	// tombstoneMillis is delete.retention.ms.
	tombstoneMillis int64
}

func (c configs) cleanup() cleanup {
	out := cleanup{compacts: strings.Contains(c[cleanupPolicy], "compact"), deletes: strings.Contains(c[cleanupPolicy], "delete"), bytes: -1}
	if limit, err := strconv.ParseInt(c["retention.bytes"], 10, 64); err == nil && out.deletes {
		out.bytes = limit
	}
	out.tombstoneMillis, _ = strconv.ParseInt(c["delete.retention.ms"], 10, 64)
	return out
}

func cleanupOf(ctx context.Context, c *cluster.Cluster, topic string) (cleanup, error) {
	described, err := describeConfigs(ctx, c, topic)
	return valuesOf(described).cleanup(), err
}

// sizesOf returns the largest replica of some partitions, or of all for nil, as far as the cluster tells.
func sizesOf(ctx context.Context, c *cluster.Cluster, partitions kadm.TopicsSet) map[cluster.Partition]int64 {
	sizes := map[cluster.Partition]int64{}
	brokers, _ := c.Admin.DescribeAllLogDirs(ctx, partitions)
	for _, dirs := range brokers {
		dirs.EachPartition(func(d kadm.DescribedLogDirPartition) {
			name := cluster.Partition{Topic: d.Topic, Index: d.Partition}
			sizes[name] = max(sizes[name], d.Size)
		})
	}
	return sizes
}

// checkRetention returns an error if retention.bytes would delete records that the source still has. The
// target can need more bytes for them: Iggy does not compress. The topic must be complete.
func (m *Migration) checkRetention(ctx context.Context, s *survey, t *topic, c cleanup, f *findings) error {
	if c.bytes < 0 {
		return nil
	}
	var partitions kadm.TopicsSet
	for _, name := range t.source.Partitions() {
		partitions.Add(name.Topic, name.Index)
	}
	sizes, needed := sizesOf(ctx, m.target, partitions), int64(0)
	for _, name := range t.source.Partitions() {
		first, reached, err := m.log.Translate(ctx, name, s.from[name].Start)
		if err != nil {
			return err
		}
		to, kept := s.to[name], t.partition(name).End-first
		switch size, known := sizes[name]; {
		case !reached || kept == 0:
		case !known:
			f.add(Warning, t.name, "the target does not report its size, so retention.bytes may delete records that the source still has")
		default: // the records are taken to be of equal size
			needed = max(needed, int64(float64(size)*float64(kept)/float64(max(kept, to.End-to.Start))))
		}
	}
	if needed > c.bytes {
		return fmt.Errorf("retention.bytes=%d would delete records that the source still has, which take about %d bytes "+
			"in a partition of the target; raise it on the source", c.bytes, needed)
	}
	return nil
}

// findExpired notes the target's log start offset where it has deleted records that the source still has.
func (m *Migration) findExpired(ctx context.Context, s *survey, t *topic, starts map[cluster.Partition]int64) error {
	for _, name := range t.source.Partitions() {
		p, start := t.partition(name), s.to[name].Start
		if p == nil || !s.same && (p.Records == 0 || start <= p.First()) {
			continue
		}
		first, reached, err := m.log.Translate(ctx, name, s.from[name].Start)
		if err != nil {
			return err
		}
		if reached && first < min(start, p.End) {
			starts[name] = min(start, p.End)
		}
	}
	return nil
}

const staleKeys = "the copy was behind for longer than delete.retention.ms, so the target may keep keys that the source has deleted; " + startOver

// tombstoneClock tracks since when a job has been behind. The source keeps a tombstone for at least
// delete.retention.ms, so only a job that is behind for longer can miss one. Times are Unix milliseconds.
type tombstoneClock struct {
	// caughtUp is zero until the job has caught up in this run.
	caughtUp int64
	// offset was the source's last stable offset at the time seen.
	offset, seen int64
}

// noteCaughtUp advances the job's clock. It returns an entry now and then, for later runs.
func (j *job) noteCaughtUp(s *survey) []state.Entry {
	c := &j.tombstones
	from, exists := s.from[j.source.Partition]
	if !exists || !j.cleanup.compacts || j.stopped != nil {
		return nil
	}
	before, now := c.caughtUp, s.began.UnixMilli()
	if j.state.Next >= c.offset {
		c.caughtUp, c.offset, c.seen = c.seen, from.Stable, now
	}
	if j.state.Next >= from.Stable {
		c.caughtUp = now
	}
	const minInterval = 10_000
	if age := c.caughtUp - j.state.CaughtUp; age <= 0 || before > 0 && age < max(j.cleanup.tombstoneMillis/10, minInterval) {
		return nil
	}
	return []state.Entry{&state.CaughtUp{Partition: j.source.Partition, Time: c.caughtUp}}
}

// passing returns the entries that must be stored before the job passes a number of offsets without records.
func (j *job) passing(gaps int64) []state.Entry {
	behind := time.Now().UnixMilli() - max(j.state.CaughtUp, j.tombstones.caughtUp)
	if gaps == 0 || !j.cleanup.compacts || j.state.Records == 0 || j.state.Stale || behind <= j.cleanup.tombstoneMillis {
		return nil
	}
	return []state.Entry{&state.Stale{Partition: j.source.Partition}}
}
