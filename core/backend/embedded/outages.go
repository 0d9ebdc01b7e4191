package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// reporter implements the methods of Store that the health checks use, such as the list of partitions that cannot
// take or serve records.
type reporter struct {
	of    *Store
	table atomic.Pointer[topics.Table] // the table that allTopics last saw
}

var (
	_ problem.Source       = (*Store)(nil)
	_ problem.Prober       = (*Store)(nil)
	_ fullness.Reporter    = (*Store)(nil)
	_ fullness.OffsetMeter = (*Store)(nil)
)

const (
	freeSpace   = "free space or enlarge the volume, or delete records by lowering retention.ms or retention.bytes; " + volume.CheckInodes
	freeMemory  = "delete topics or records, set storage.size_limit or storage.dir, or give the gateway more memory"
	checkVolume = "check the device and the kernel's log; the store recovers when the volume works"
	findStore   = "check that storage.dir has the right store, and restart the gateway"
	repairStore = "check the disk, then stop the gateway, and restore a backup or run kafka-gateway storage repair"
)

// Outages implements problem.Source.
func (r *reporter) Outages() (outages []problem.Outage) {
	s := r.of
	add := func(p backend.Partition, kind problem.Kind, message, remedy string) {
		outages = append(outages, problem.Outage{Partition: p, Cause: problem.Cause{Kind: kind, Message: message, Remedy: remedy}})
	}
	err := s.Healthy(context.Background())
	refuses := "takes no records"
	if s.dir.Space.LowForMetadata() || volume.IsNoSpace(err) {
		refuses += ", and may keep consumers from committing and from joining their groups"
	}
	switch full := s.dir.Space.Full() || volume.IsNoSpace(err); {
	case full && s.dir.Space.InMemory():
		add(problem.AllPartitions, problem.DiskFull, refuses+", because the store has filled its half of the memory", freeMemory)
	case volume.IsNoSpace(err): // deletions fail too
		add(problem.AllPartitions, problem.DiskFull, refuses+", because the disk is full", volume.MakeRoom)
	case full:
		add(problem.AllPartitions, problem.DiskFull, refuses+", because the disk is full", freeSpace)
	}
	switch {
	case err == nil, err == backend.ErrUnavailable, volume.IsNoSpace(err): // a bare ErrUnavailable: it is just opening or closing
	case volume.IsLost(err):
		add(problem.AllPartitions, problem.StorageFailed, fmt.Sprint("takes no records: ", storeerr.OneLine(err)), findStore)
	case errors.Is(err, errMetaDamaged):
		add(problem.AllPartitions, problem.StorageFailed, fmt.Sprint("takes no records: ", storeerr.OneLine(err)), repairStore)
	default:
		add(problem.AllPartitions, problem.StorageFailed, fmt.Sprint("takes no records: ", storeerr.OneLine(err)), checkVolume)
	}
	topics := r.allTopics()
	// Report lost first records even if the store has failed. It still serves reads, so its replicas must know of the
	// loss.
	outages = append(outages, lostStarts(topics)...)
	if err != nil { // the store reopens, which decides which partitions stay offline
		return outages
	}
	if err := s.sharedLogFailure.Err(); err != nil {
		add(problem.AllPartitions, problem.StorageFailed, fmt.Sprint("may be slow, because the shared write-ahead log fails: ", storeerr.OneLine(err)), checkVolume)
	}
	for _, t := range topics {
		for _, p := range t.Logs() {
			if err := p.Err(); errors.Is(err, backend.ErrStorage) {
				add(p.ID().Partition, problem.StorageFailed, fmt.Sprint("is not served: KAFKA_STORAGE_ERROR, after a ", storeerr.OneLine(err)), repairStore)
			}
		}
	}
	return outages
}

// KnownTopics implements problem.Source.
func (r *reporter) KnownTopics() (known []backend.Topic) {
	for _, t := range r.allTopics() {
		known = append(known, *t.Info())
	}
	return known
}

// allTopics returns the topics without waiting for the store's lock. A reopening holds that lock for as long as the
// volume hangs, so allTopics then uses the table that it saw last.
func (r *reporter) allTopics() []*partition.Topic {
	if r.of.lifecycle.TryRLock() {
		r.table.Store(cmp.Or(r.of.topics, r.table.Load()))
		r.of.lifecycle.RUnlock()
	}
	if table := r.table.Load(); table != nil {
		return table.All()
	}
	return nil
}

// ProbeWrite implements problem.Prober.
func (r *reporter) ProbeWrite(_ context.Context, id backend.Partition) error {
	p, err := r.of.enterPartition(id)
	if err != nil {
		return err
	}
	defer r.of.lifecycle.RUnlock()
	return p.ProbeWrite()
}

// Fullness implements fullness.Reporter.
func (r *reporter) Fullness() fullness.Ratios { return r.of.offsetBudget.Fullness() }

// MeasureOffsets implements fullness.OffsetMeter.
func (r *reporter) MeasureOffsets(ctx context.Context) (fullness.OffsetSpace, error) {
	s := r.of
	used, err := call(s, func() (float64, error) {
		return s.offsetBudget.Measure(func() (int64, error) { return s.offsets.CountOffsets(ctx.Done()) })
	})
	return fullness.OffsetSpace{Used: used}, err
}
