//go:build synctests

package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const (
	coldKeys     = 5
	hugeKeys     = 2
	largestBatch = 400 << 10
)

// table is a rewritten topic, with every version that its keys have had.
type table struct {
	*specimen
	configs    []string
	baseStream string
	versions   map[string][]*version // by key, the oldest first
	batches    [][]*version
	// last is the latest batch, if its retry must be recognized.
	last *written
	// synced is true if no power failure can take a record. shaken is true until the operator has looked after one.
	synced, shaken bool
	updates        int
	skewed         bool
}

// version is an acknowledged record. A tombstone has no value.
type version struct {
	key, value        string
	offset, timestamp int64
	// epoch is the leader epoch with which a consumer has first got it, or nil.
	epoch    *int32
	anyEpoch bool
	// doubtful is true if a power failure may have taken it, and aborted if its transaction was.
	doubtful, aborted bool
}

func newTable(r *run, p rewritePlan) *table {
	configs := []string{"cleanup.policy", "compact", "segment.bytes", fmt.Sprint(rewriteSegment), "segment.ms", "1000", "delete.retention.ms", "2000", "min.cleanable.dirty.ratio", "0.1"}
	if p.Erases {
		configs = append(configs, "max.compaction.lag.ms", fmt.Sprint(p.Lag.Milliseconds()+1500))
	}
	configs = append(configs, "min.compaction.lag.ms", fmt.Sprint(p.Lag.Milliseconds()))
	t := &table{specimen: r.newSpecimen(append(configs, "iggy.rewrite", fmt.Sprint(!p.Converted))...), versions: map[string][]*version{}, synced: p.Sync, skewed: p.Skewed}
	t.configs = append(configs, "iggy.rewrite", "true", "max.message.bytes", fmt.Sprint(maxRecordSize))
	if p.Sync { // other seeds could lose the markers
		t.transactionalID = &t.name
	}
	t.initialize()
	for i := range coldKeys { // each is in another segment than the next
		t.put(false, &version{key: fmt.Sprint("cold-", i), value: "written once"}, &version{key: "hot-0", value: padded(fmt.Sprint("first-", i), largestBatch)})
	}
	for i := 0; p.Skewed && i < hugeKeys; i++ {
		t.put(false, &version{key: fmt.Sprint("huge-", i), value: noise(r.random, largestBatch)})
	}
	t.configure()
	native := iggytest.NewNative(r.Iggy, r.Clients)
	defer native.Close()
	identity, err := native.Topic(r.stream(), t.name)
	require.NoError(r.t, err)
	t.baseStream = fmt.Sprintf("%s%d-%d-%s", baseStreams, identity.Created, identity.Number, p.Format)
	return t
}

// noise returns a value that no codec makes smaller.
func noise(random *rand.Rand, size int) string {
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(random.Uint32())
	}
	return string(value)
}

// configure sets the topic's configs, as an operator does who finds them missing.
func (t *table) configure() {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name}
	for pair := range slices.Chunk(t.configs, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	_, err := insist(t.specimen, request, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	require.NoError(t.t, err, "configure %s", t.name)
}

// put writes one batch, in a transaction of its own if the producer has a transactional ID.
func (t *table) put(abort bool, versions ...*version) {
	var records []recordtest.Record
	for _, v := range versions {
		records = append(records, recordtest.Record{Key: []byte(v.key)})
		if v.value != "" {
			records[len(records)-1].Value = []byte(v.value)
		}
	}
	now := time.Now().UnixMilli()
	for i := range records {
		records[i].Timestamp = now
	}
	batch := recordtest.New(records...).From(t.producer, t.epoch, t.sequence)
	if t.transactionalID != nil {
		batch = batch.Transactional()
		require.NoError(t.t, t.transact(&transaction{}))
	}
	w := written{bytes: batch.Bytes()}
	var err error
	w.offset, err = t.produce(w.bytes)
	require.NoError(t.t, err, "unwritable: %s", t.name)
	t.sequence, t.last = t.sequence+int32(len(records)), &w
	if t.transactionalID != nil {
		end := &kmsg.EndTxnRequest{Version: 3, TransactionalID: t.name, ProducerID: t.producer, ProducerEpoch: t.epoch, Commit: !abort}
		_, err = insist(t.specimen, end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
		require.NoError(t.t, err, "end a transaction on %s", t.name)
		t.last = nil
	}
	for i, v := range versions {
		v.offset, v.timestamp, v.aborted = w.offset+int64(i), now, abort
		t.versions[v.key] = append(t.versions[v.key], v)
	}
	t.batches = append(t.batches, versions)
}

// update writes more than two segments. It returns two values that are overwritten or deleted by then: one of
// the log, and one that a base may have.
func (t *table) update(random *rand.Rand) (secrets []string) {
	t.updates++
	resident := func(update int) string { return fmt.Sprintf("resident-%d.", update) }
	secret := fmt.Sprintf("secret-%d.", t.updates)
	person := fmt.Sprint("person-", t.updates%3)
	t.put(false, &version{key: fmt.Sprint("once-", t.updates), value: "written once"}, &version{key: "resident", value: resident(t.updates)})
	if t.skewed {
		tiny := make([]*version, 500)
		for i := range tiny {
			tiny[i] = &version{key: "tiny", value: fmt.Sprint(i)}
		}
		t.put(false, tiny...)
	}
	for size := 0; size < 5*rewriteSegment/2; {
		var batch []*version
		for range 1 + random.IntN(4) {
			value := padded(fmt.Sprint(len(t.batches), "/", len(batch)), largestBatch/4)
			batch, size = append(batch, &version{key: fmt.Sprint("hot-", random.IntN(2)), value: value}), size+len(value)
		}
		warm := &version{key: fmt.Sprint("warm-", random.IntN(20)), value: pick(random, "", fmt.Sprint("warm ", len(t.batches)), fmt.Sprint("warmer ", len(t.batches)))}
		t.put(t.transactionalID != nil && random.IntN(5) == 0, append(batch, warm)...)
	}
	t.put(false, &version{key: person, value: secret})
	t.put(false, &version{key: "hot-0", value: fmt.Sprint("small ", t.updates)}, &version{key: person, value: pick(random, "", "anonymous")})
	return []string{secret, resident(t.updates - 1)}
}

// doubt notes a power failure that has cut a number of sends from the log. Each had a batch or less.
func (t *table) doubt(sends int) {
	t.shaken = t.shaken || !t.synced
	for _, batch := range t.batches[max(0, len(t.batches)-sends):] {
		for _, v := range batch {
			v.doubtful = true
		}
	}
}

// recover does what the operator and the producer do after a power failure.
func (t *table) recover() {
	if !t.shaken {
		return
	}
	t.shaken, t.last = false, nil
	for i := 0; i < 2 && t.acceptLoss(); i++ { // the base that a gateway then finds may reach further
		t.log.Info("the operator has accepted a loss")
	}
	t.configure()
	t.initialize()
	for _, versions := range t.versions {
		for _, v := range versions {
			v.anyEpoch = true // the journal had the history
		}
	}
}

// bound returns the log start offset for -2, or the log end offset for -1.
func (t *table) bound(which int64) (int64, error) {
	request := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: which}}},
	}}
	response, err := insist(t.specimen, request, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if err != nil {
		return 0, err
	}
	return response.Topics[0].Partitions[0].Offset, nil
}

// restore reads all records, as an application does that rebuilds its state.
func (t *table) restore(maxBytes int32) (records []*kgo.Record, _ error) {
	start, err := t.bound(-2)
	if err != nil {
		return nil, err
	}
	end, err := t.bound(-1)
	for at, deadline := start, time.Now().Add(t.timeout); at < end && err == nil; {
		var fetched kgo.FetchPartition
		if fetched, at, err = t.fetch(at, maxBytes); time.Now().After(deadline) {
			err = kerr.RequestTimedOut
		}
		records = append(records, fetched.Records...)
	}
	return records, err
}

// watch restores the table again and again, until stop is called. That may fail, but never lacks a cold key.
func (t *table) watch() (stop func()) {
	impatient := table{specimen: new(*t.specimen)}
	impatient.timeout = time.Second
	var reading sync.WaitGroup
	done := make(chan struct{})
	reading.Go(func() {
		for {
			records, err := impatient.restore(64 << 10)
			cold := slices.DeleteFunc(records, func(r *kgo.Record) bool { return string(r.Key[:4]) != "cold" })
			if err == nil && !assert.Len(t.t, cold, coldKeys, "lost: a reader misses keys of %s during a fault", t.name) {
				return
			}
			select {
			case <-done:
				return
			case <-time.After(700 * time.Millisecond):
			}
		}
	})
	return sync.OnceFunc(func() { close(done); reading.Wait() })
}

// verify requires each key's latest version, and that no record, bound or retry has changed. Of doubtful versions,
// it forgets those that are gone.
func (t *table) verify() {
	records, err := t.restore(1 << 20)
	require.NoError(t.t, err, "unreadable: %s", t.name)
	require.Zero(t.t, t.start(), "lost: the start of %s has moved", t.name)
	latest, previous := map[string]*version{}, int64(-1)
	for _, r := range records {
		var v *version
		for _, candidate := range t.versions[string(r.Key)] { // the last one, because an accepted loss reuses offsets
			if candidate.offset == r.Offset && candidate.value == string(r.Value) {
				v = candidate
			}
		}
		require.True(t.t, v != nil && r.Offset > previous, "conflict: %s=%.20q at offset %d, after %d", r.Key, r.Value, r.Offset, previous)
		if v.epoch == nil || v.anyEpoch {
			v.epoch = &r.LeaderEpoch
		}
		require.False(t.t, v.aborted, "aborted read: offset %d", r.Offset)
		require.Equal(t.t, []int64{v.timestamp, int64(*v.epoch)}, []int64{r.Timestamp.UnixMilli(), int64(r.LeaderEpoch)}, "changed: the time or epoch of offset %d", r.Offset)
		latest[v.key], previous = v, r.Offset
	}
	for key := range t.versions {
		t.verifyKey(key, latest[key])
	}
	if t.last != nil {
		offset, err := t.produce(t.last.bytes)
		require.NoError(t.t, err, "unwritable: a retry on %s", t.name)
		require.Equal(t.t, t.last.offset, offset, "duplicated: a retry on %s", t.name)
	}
}

// verifyKey takes the last version that a consumer has got, or nil. A tombstone may have expired.
func (t *table) verifyKey(key string, got *version) {
	versions := t.versions[key]
	for ; len(versions) > 0; versions = versions[:len(versions)-1] {
		v := versions[len(versions)-1]
		if !v.aborted && (v == got || got == nil && v.value == "") {
			t.versions[key] = versions
			return
		}
		require.True(t.t, v.doubtful || v.aborted, "lost: %s=%.20q at offset %d; a consumer ends with %s", key, v.value, v.offset, got)
	}
	require.Nil(t.t, got)
	delete(t.versions, key)
}

func (v *version) String() string {
	if v == nil {
		return "nothing"
	}
	return fmt.Sprintf("%.20q at offset %d", v.value, v.offset)
}

func (t *table) liveBytes() (size int) {
	for _, versions := range t.versions {
		size += len(versions[len(versions)-1].value)
	}
	return size
}

// holds reports whether a value is the latest of its key.
func (t *table) holds(value string) bool {
	for _, versions := range t.versions {
		if versions[len(versions)-1].value == value {
			return true
		}
	}
	return false
}
