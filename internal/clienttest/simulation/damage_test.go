//go:build synctests

package simulation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// storesBatches is true from Iggy 0.9 on, whose segments the fake imitates.
func storesBatches(p plan) bool { return onIggy(p) && p.Iggy != iggytest.V08 }

// checkpointAge is the age at which a gateway has stored a log end offset.
const checkpointAge = 11 * time.Second

// restartLeader makes a fault of a specimen coincide with one of its leader. fault may be nil.
func (t target) restartLeader(leader *sim.Gateway, fault func(target) effect) effect {
	e := effect{heal: func() {}, resumes: atOnce}
	if t.Gateway = leader; fault != nil {
		t.run.log.Infof("the leader %v stops", leader)
		e = fault(t)
	}
	e.struck = func() bool { return true }
	return e
}

// acceptLoss does what the command topics accept-loss does, and reports whether there was a loss.
func (s *specimen) acceptLoss() bool {
	request := &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: 10_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: s.name, Partitions: []int32{0}}}}
	_, err := insist(s, request, func(r *kmsg.ElectLeadersResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}, kerr.ElectionNotNeeded)
	require.True(s.t, err == nil || errors.Is(err, kerr.ElectionNotNeeded), "accept the loss of %s: %v", s.name, err)
	return err == nil
}

// start returns the log start offset.
func (s *specimen) start() int64 { return s.listOffset(-2) }

// end returns the log end offset.
func (s *specimen) end() int64 { return s.listOffset(-1) }

func (s *specimen) listOffset(timestamp int64) int64 {
	request := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: s.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}},
	}}
	response, err := insist(s, request, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	require.NoError(s.t, err, "unreadable: the bounds of %s", s.name)
	return response.Topics[0].Partitions[0].Offset
}

// readAll reads the whole log, with and without gap markers. Call it before the next write, because
// only a gap at the end of the log needs a marker or a placeholder.
func (s *specimen) readAll() {
	for _, version := range []int16{10, 12} {
		reader := *s
		reader.fetchVersion = version
		reader.read(s.start(), s.end(), 1<<20)
	}
}

// damageMessage gives one batch a wrong checksum, half the time the last. All others stay readable,
// and no offset is given twice.
func damageMessage(t target) effect {
	s := t.run.newSpecimen()
	s.initialize()
	batches := make([]written, 2+t.random.IntN(10))
	for i := range batches {
		values := make([]string, 1+t.random.IntN(4))
		for j := range values {
			values[j] = padded(fmt.Sprintf("%s/%d/%d", s.name, i, j), drawSize(t.random, 100<<10))
		}
		batches[i] = s.write(values...)
	}
	end, leader := batches[len(batches)-1].end(), s.leader()
	hit := pick(t.random, len(batches)-1, t.random.IntN(len(batches)))
	t.run.log.Infof("batch %d of %d is damaged, at offset %d of %d", hit+1, len(batches), batches[hit].offset, end)
	damaged, repair := batches[hit], t.run.Iggy.Corrupt(fmt.Sprintf("%s/%d/0", s.name, hit))
	batches = slices.Delete(batches, hit, hit+1)
	t.random.Shuffle(len(batches), func(i, j int) { batches[i], batches[j] = batches[j], batches[i] })
	maxBytes, repairs := pick[int32](t.random, 1, 1<<20), t.random.IntN(3) == 0

	s.afterRecovery(t.random.IntN(4) == 0, func() {
		for _, w := range batches {
			s.expect(w, maxBytes)
		}
		s.initialize()
		impatient := *s
		impatient.timeout = 2 * time.Second
		fetched, after, _ := impatient.fetch(damaged.offset, 1)
		require.False(s.t, len(fetched.Records) == 0 && after > damaged.offset, "skipped: a reader passes the damaged batch of %s", s.name)
		_, _ = impatient.tryWrite("next") // it may have to wait for the operator, and is then retried
		if repairs {
			repair()
			batches = append(batches, damaged)
		} else {
			s.acceptLoss()
			s.readAll()
		}
		next := s.write("next")
		require.GreaterOrEqual(s.t, next.offset, end, "conflict: %s gives an offset twice", s.name)
		for _, w := range append(batches, next) {
			s.expect(w, maxBytes)
		}
	})
	return t.restartLeader(leader, pick(t.random, crash, crash, terminate, nil))
}

// expireSegments has Iggy's retention delete all of a log, or all but its last batch, perhaps while the
// leader is down. That is no loss, no offset is given twice, and a retried batch is still recognized.
func expireSegments(t target) effect {
	const retention, segmentSize = time.Second, 1 << 20
	s := t.run.newSpecimen("retention.ms", fmt.Sprint(retention.Milliseconds()), "segment.bytes", fmt.Sprint(segmentSize))
	s.expiring = true
	s.initialize()
	retried, leader := s.write("a", "b", "c"), s.leader()
	s.initialize()
	last := s.write(padded("fills the segment", segmentSize))
	if t.random.IntN(3) == 0 {
		last = s.write("in the next segment")
	}
	kind, late := t.random.IntN(3), t.random.IntN(4) == 0
	// A crash may come before the gateway has stored what it knows of the producer.
	recognized := kind != 0 && !late && !t.run.pair
	e := t.restartLeader(leader, []func(target) effect{crash, terminate, nil}[kind])
	time.Sleep(retention + time.Millisecond)
	// On a cluster, a new leader's barrier is a consumer offset, which holds the segment for a round trip.
	t.run.AwaitWithin(time.Second, "the segment of "+s.name+" to expire", func() bool { return t.run.Iggy.DeleteExpired() > 0 })

	s.afterRecovery(late, func() {
		s.readAll()
		if recognized {
			offset, err := s.produce(retried.bytes)
			require.NoError(s.t, err, "unwritable: %s", s.name)
			require.Equal(s.t, retried.offset, offset, "duplicated: a retry after the retention of %s", s.name)
		}
		s.initialize()
		require.GreaterOrEqual(s.t, s.write("next").offset, last.end(), "conflict: %s gives an offset twice", s.name)
	})
	return e
}

// transaction is one of a specimen's. Each of its values is a message, and so is its marker.
type transaction struct {
	values          []string
	commits, aborts bool // neither while it is open
	end             int64
}

// transact runs a transaction, and waits for its marker.
func (s *specimen) transact(tx *transaction) error {
	add := &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: s.name, ProducerID: s.producer, ProducerEpoch: s.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.name, Partitions: []int32{0}}},
	}
	_, err := insist(s, add, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	for i := 0; i < len(tx.values) && err == nil; i++ {
		var w written
		w, err = s.tryWrite(tx.values[i])
		tx.end = w.end()
	}
	if err != nil || !tx.commits && !tx.aborts {
		return err
	}
	end := &kmsg.EndTxnRequest{Version: 3, TransactionalID: s.name, ProducerID: s.producer, ProducerEpoch: s.epoch, Commit: tx.commits}
	if _, err = insist(s, end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode }); err == nil {
		tx.end++
		s.read(tx.end-1, tx.end, 1)
	}
	return err
}

// loseEnd has Iggy lose the last messages of some transactions in a crash, often only a marker. After the
// loss is accepted, consumers get no aborted record, and all committed ones that have kept their marker.
func loseEnd(t target) effect {
	s := t.run.newSpecimen()
	s.transactionalID = &s.name
	s.initialize()
	all := make([]transaction, 1+t.random.IntN(3))
	for i := range all {
		tx, outcome := &all[i], t.random.IntN(5)
		tx.aborts = outcome < 3
		tx.commits = outcome == 3 || outcome == 4 && i < len(all)-1
		for j := range 1 + t.random.IntN(3) {
			tx.values = append(tx.values, fmt.Sprintf("%d/%d", i, j))
		}
		require.NoError(s.t, s.transact(tx))
	}
	end, late := all[len(all)-1].end, t.random.IntN(4) == 0
	left := end - pick(t.random, 1, 1+t.random.Int64N(end))
	checkpointed := late || t.run.pair
	if checkpointed { // the next leader has to notice the loss too
		time.Sleep(checkpointAge)
	}
	t.run.log.Infof("the offsets from %d on are lost, of the transactions %+v", left, all)
	t.run.Iggy.Kill()
	require.NoError(s.t, t.run.Iggy.Server.Lose(t.run.stream(), s.name, 0, int(end-left)))
	t.run.Iggy.Start()

	s.afterRecovery(late, func() {
		_, err := s.produce(recordtest.Values("refused").At(time.Now().UnixMilli()).Bytes(), kerr.KafkaStorageError)
		require.ErrorIs(s.t, err, kerr.KafkaStorageError, "conflict: %s takes a write before its loss is accepted", s.name)
		require.True(s.t, s.acceptLoss(), "%s has no loss to accept", s.name)
		next := transaction{values: []string{"next"}, commits: true}
		if last := all[len(all)-1]; !last.commits && !last.aborts || s.transact(&next) != nil { // as a client does after a fatal error
			s.initialize()
			require.NoError(s.t, s.transact(&next), "unwritable: %s", s.name)
		}
		values, _ := s.read(s.start(), next.end, 1<<20)
		for _, tx := range all {
			for _, value := range tx.values {
				// Without a checkpoint, the outcome of a lost marker is unknown once the partition has moved.
				kept := tx.commits && (tx.end <= left || tx.end == left+1 && (checkpointed || !active(s.plan)))
				require.False(s.t, !tx.commits && slices.Contains(values, value), "aborted read: %s has %q after an accepted loss", s.name, values)
				require.False(s.t, kept && !slices.Contains(values, value), "lost: %s has only %q after an accepted loss", s.name, values)
			}
		}
		require.Equal(s.t, slices.Index(values, "next"), len(values)-1, "%s must end with the next transaction: %q", s.name, values)
	})
	return effect{func() {}, iggyReturns, t.hits(t.run.Iggy, true)}
}
