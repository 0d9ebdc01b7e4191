package vsr

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// server09 is the version for Iggy 0.9, with protocol 0.11. Its requests are compared byte for byte with those of the
// Python client apache-iggy 0.9.0. It differs from 0.10 as follows:
//
//   - It has no request for a partition's primary, so the driver offers requests to each node in turn.
//   - A session ends with its connection, so a lost write cannot be repeated. The driver makes sure that it can no longer
//     take effect (v09_settle.go, v09_revoke.go).
//   - Requests name no incarnation. A new topic reuses a deleted one's ID, and briefly returns its messages
//     (v09_recreate.go). It can also inherit that topic's files (v09_leftovers.go).
//   - An empty partition has no barrier, so all nodes of a cluster must report it empty (v09_barrier.go).
//   - A cluster stores every topic on all nodes, and Kafka clients see one replica.
//   - A login does not tell an inactive user from a wrong password, so the gateway audits a wrong password.
//   - A cluster's primary that resumes after a freeze can exit as "divergent".
//   - Only a count limits a poll.
//   - For iggy.durability write, a single server's topic gets only messages_required_to_save=1 (options.go).
//
// The prerelease 0.9.0-edge.5 has the same protocol. The driver can still open the data that gateways stored there, and
// so knows its option enforce_fsync. It has no remedy for that server's own faults.
type server09 struct {
	*Driver
	staging *staging      // for creations under a temporary name
	prober  prober        // waits for new partitions
	settler *pool.Settler // waits for the connection of an unanswered write to end
	revoker *revoker      // ends such a write's session
}

func newServer09(d *Driver) server09 {
	settler := &pool.Settler{Timeout: 2 * d.cfg.RequestTimeout, Log: d.log}
	return server09{
		Driver: d, staging: &staging{failures: rate.Sometimes{Interval: time.Minute}}, prober: newProber(d.cfg.Connections.Poll),
		settler: settler, revoker: newRevoker(d.nodes, &d.leader, settler),
	}
}

func (d server09) capabilities(caps *driver.Capabilities) {
	caps.Protocol, caps.TestedVersions = driver.Protocol09, []string{"0.9.0"}
	caps.BackgroundPartitions, caps.Segments = true, d
	caps.InheritedPermissions, caps.LowestStreamID = true, true
	if d.leavesFiles() {
		caps.StagedCreation, caps.Staging, caps.Eraser = true, d, d
	}
}

func (d server09) exchangeWith(ctx context.Context, p partition, r node.Request) ([]byte, error) {
	payload, _, err := d.offerToNodes(ctx, p, r)
	return payload, err
}

// changeMetadata first revokes earlier unanswered changes, so that they cannot take effect after this one.
func (d server09) changeMetadata(ctx context.Context, r node.Request) error {
	if err := d.revoker.revokeChanges(ctx); err != nil {
		return err
	}
	_, err := d.exchange(ctx, metadata, r)
	if lost, ok := errors.AsType[*pool.LostError](err); ok {
		d.revoker.addChange(r.Name, lost)
	}
	return err
}

func (d server09) createTopic(ctx context.Context, t driver.Topic, partitions uint32, options codec.Options) error {
	if d.leavesFiles() {
		return d.createProtected(ctx, creation{topic: t, partitions: partitions, options: options})
	}
	return d.Driver.createTopic(ctx, t, partitions, options)
}

var errStaleCount = driver.Unavailable(errors.New("an earlier, unanswered request may just have added partitions"))

func (d server09) addPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	if !d.revoker.hasChange(pool.NameCreatePartitions) {
		return d.Driver.addPartitions(ctx, t, count)
	}
	// That request may have arrived since the caller counted the partitions.
	if err := d.revoker.revokeChanges(ctx); err != nil {
		return err
	}
	d.lists.invalidate()
	return errStaleCount
}

// Pins implements driver.Segments. It asks every node, because each has its own copy of the pin, which limits
// its own deletions.
func (d server09) Pins(ctx context.Context, t driver.Topic, id uint32, _ uint64) (replicas []logstart.Replica, _ error) {
	if err := checkNames(t.Stream, t.Name); err != nil || !d.nodes.Replicated() {
		return nil, err
	}
	p := partition{t, id}
	for _, n := range d.nodes.Nodes() {
		r := logstart.Replica{Node: n.Address()}
		if n.Reachable() {
			body, err := d.attempt(ctx, n, p, pinRequest(p))
			r.Offset, r.Stored, err = decodePin(d.Driver, id, body, err)
			r.Known = err == nil
		}
		replicas = append(replicas, r)
	}
	return replicas, ctx.Err()
}
