package vsr

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file finds the replicas that are behind, on a cluster of server 0.10. Each primary reports to the metadata leader
// which replicas are in sync. That is too lenient to gate a restart, in two ways. A node that has just returned counts
// as in sync while it catches up, so the driver can compare the nodes' own log end offsets. And the last report of a
// primary that has restarted stands until the other nodes notice, so the driver tells how long a node has been back.

const (
	// catchUpTime is longer than a healthy replica needs to apply what its primary has committed.
	catchUpTime = time.Second
	// returnTimeouts is the time, in request timeouts, after which the cluster has noticed a node's restart.
	returnTimeouts = 2
)

var errChanged = errors.New("the Iggy nodes do not have the same partitions yet")

// Returning implements driver.Replicas.
func (d server010) Returning() (names []string) {
	for _, n := range d.nodes.Nodes() {
		if n.Reachable() && n.RespondsFor() < returnTimeouts*d.cfg.RequestTimeout {
			names = append(names, n.Name())
		}
	}
	return names
}

// surveyed is a topic during a call of Placements.
type surveyed struct {
	at driver.Topic
	codec.Topic
}

// Placements implements driver.Replicas.
func (d server010) Placements(ctx context.Context, streams []string, compare bool) ([]driver.Placement, error) {
	topics, err := d.describeAll(ctx, streams)
	if err == nil && compare {
		err = d.dropTrailing(ctx, topics)
	}
	if err != nil {
		return nil, err
	}
	var placements []driver.Placement
	for _, t := range topics {
		for i, set := range t.ReplicaSets {
			p := driver.Placement{Topic: t.at, Partition: t.Partitions[i].Id, Copies: len(set.Members)}
			for _, n := range d.nodes.Nodes() {
				if slices.Contains(set.Members, n.Replica()) && !slices.Contains(set.InSync, n.Replica()) {
					p.Behind = append(p.Behind, n.Name())
				}
			}
			placements = append(placements, p)
		}
	}
	return placements, nil
}

// describeAll describes the topics of some streams, and leaves out those that are deleted meanwhile.
func (d server010) describeAll(ctx context.Context, streams []string) (topics []surveyed, _ error) {
	for _, stream := range streams {
		listed, err := query(ctx, d.Driver, pool.NameGetTopics, codec.GetTopics(stream), d.dialect.DecodeTopics)
		if err != nil && !driver.IsMissing(err) {
			return nil, err
		}
		for _, t := range listed {
			at := driver.Topic{Stream: stream, Name: t.Name}
			described, err := d.describe(ctx, at)
			switch {
			case err == nil:
				topics = append(topics, surveyed{at, described})
			case !driver.IsMissing(err):
				return nil, err
			}
		}
	}
	return topics, nil
}

// dropTrailing removes from the lists of replicas in sync each node that has not reached, after catchUpTime, the highest
// log end offset that any node had before. Under load, a comparison at one moment would always find some node behind.
func (d server010) dropTrailing(ctx context.Context, topics []surveyed) error {
	goals := map[partition]uint64{}
	var uneven []surveyed
	for _, t := range topics {
		ends, err := d.endsOf(ctx, t)
		if err != nil {
			return err
		}
		even := true
		for _, end := range ends {
			goal, seen := goals[end.partition]
			even = even && (!seen || goal == end.offset)
			goals[end.partition] = max(goal, end.offset)
		}
		if !even {
			uneven = append(uneven, t)
		}
	}
	if uneven == nil {
		return nil
	}
	if err := backoff.Sleep(ctx, catchUpTime); err != nil {
		return err
	}
	for _, t := range uneven {
		ends, err := d.endsOf(ctx, t)
		if err != nil {
			return err
		}
		for _, end := range ends {
			if end.offset < goals[end.partition] {
				end.set.InSync = slices.DeleteFunc(end.set.InSync, func(id uint8) bool { return id == end.replica })
			}
		}
	}
	return nil
}

// replicaEnd is the log end offset of one node's copy of a partition.
type replicaEnd struct {
	partition partition
	set       *codec.ReplicaSet
	replica   uint8
	offset    uint64
}

// endsOf asks each node where its copies of a topic's partitions end.
func (d server010) endsOf(ctx context.Context, t surveyed) (ends []replicaEnd, _ error) {
	for _, n := range d.nodes.Nodes() {
		local, err := d.describeAt(ctx, n, t.at, 0)
		if err != nil {
			return nil, err
		}
		if !slices.Equal(local.Incarnations, t.Incarnations) {
			return nil, driver.Unavailable(errChanged)
		}
		for i, stats := range local.Partitions {
			end := replicaEnd{partition: partition{t.at, stats.Id}, set: &t.ReplicaSets[i], replica: n.Replica()}
			if stats.CurrentOffset > 0 || stats.MessagesCount > 0 {
				end.offset = stats.CurrentOffset + 1
			}
			if slices.Contains(end.set.Members, end.replica) {
				ends = append(ends, end)
			}
		}
	}
	return ends, nil
}
