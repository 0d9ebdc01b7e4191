package fetch_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/fetch"
)

const (
	// quotaBurst is the size of the largest response that the quota allows an idle client.
	quotaBurst = 10_000
	// neverPasses is the size of a record that the quota never lets through.
	neverPasses = 3 * quotaBurst
)

func underQuota() handler.Call { return handler.Call{Account: &handlertest.Account{Most: quotaBurst}} }

// throttledReader reads partition 0 of some topics under a quota.
type throttledReader struct {
	consumer
	store   *fake
	topics  []string
	offsets map[string]int64
	moved   []ask // what the session has yet to be told
	// maxBytes limits each response, and half of it each partition.
	maxBytes int32
	// allowance is the size of the largest response that the quota lets through now.
	allowance int
}

func newThrottledReader(t *testing.T, topics, concurrentReads int, maxBytes int32) *throttledReader {
	r := &throttledReader{offsets: map[string]int64{}, maxBytes: maxBytes, allowance: quotaBurst}
	for i := range topics {
		r.topics = append(r.topics, fmt.Sprint("t", i))
	}
	r.store = store(r.topics...)
	r.consumer = consumer{t: t, handler: fetch.New(concurrentReader{r.store, concurrentReads}, limits), call: underQuota()}
	return r
}

type concurrentReader struct {
	*fake
	reads int
}

func (c concurrentReader) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Reads: c.reads}
}

func (r *throttledReader) position(topic string) ask {
	return ask{topic, 0, r.offsets[topic], r.maxBytes / 2}
}

func (r *throttledReader) lag(topic string) int64 {
	return r.store.logs[backend.Partition{Topic: r.store.topics[topic]}].bounds.End - r.offsets[topic]
}

// poll fetches once, and returns the topics that have delivered records. As the dispatcher does, it
// withholds the response if the client is over its quota, or if the response alone exceeds that.
func (r *throttledReader) poll(overQuota bool) (served map[string]bool, delivered bool) {
	if r.id == 0 {
		r.moved = nil
		for _, topic := range r.topics {
			r.moved = append(r.moved, r.position(topic))
		}
	}
	req := request(r.moved...)
	req.MaxBytes, r.moved = r.maxBytes, nil
	resp := r.send(req)
	partitions, size := parts(r.t, resp), 0
	for _, p := range partitions {
		for _, batch := range p.Batches {
			size += batch
		}
	}
	if overQuota || size > r.allowance {
		if r.handler.Spec().Throttled(resp).(*kmsg.FetchResponse).SessionID == 0 {
			r.id, r.epoch = 0, 0
		}
		return nil, false
	}
	served = map[string]bool{}
	for _, p := range partitions {
		if len(p.Batches) > 0 {
			served[p.Topic] = true
			r.offsets[p.Topic] += int64(len(p.Batches))
			r.moved = append(r.moved, r.position(p.Topic))
		}
	}
	return served, true
}

// A partition whose next batch fits the quota is served within as many delivered responses as
// partitions have records. The others are empty, trickle, lag, or are stuck before a record that
// exceeds the quota.
func TestEveryPartitionGetsItsTurn(t *testing.T) {
	const maxBytes = 2000
	sizes := []int{100, 400, maxBytes / 2, maxBytes + 1, quotaBurst}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := newThrottledReader(t, 10+random.IntN(20), 1+random.IntN(2), maxBytes)
		var shuffled []string
		for _, i := range random.Perm(len(r.topics)) {
			shuffled = append(shuffled, r.topics[i])
		}
		stuck, active := shuffled[:random.IntN(3)], shuffled[2:4+random.IntN(7)]
		for _, topic := range stuck {
			r.store.add(t, topic, 0, neverPasses)
		}
		trickling, passedOver := random.IntN(len(active)), map[string]int{}
		// A steady quota withholds the same number of responses after each that it delivers.
		withheld, steady := random.IntN(5), random.IntN(2) == 0
		for range 40 {
			for i, topic := range active {
				switch {
				case i < trickling && random.IntN(4) > 0:
					r.store.add(t, topic, 0, sizes[0])
				case i >= trickling && r.lag(topic) < 5:
					r.store.add(t, topic, 0, sizes[random.IntN(len(sizes))], sizes[random.IntN(len(sizes))])
				}
			}
			if !steady {
				withheld = random.IntN(5)
			}
			for range withheld {
				r.poll(true)
			}
			served, delivered := r.poll(false)
			require.True(t, delivered, "seed %d: a record that exceeds the quota blocks the others", seed)
			for _, topic := range active {
				passedOver[topic]++
				if served[topic] || r.lag(topic) == 0 {
					passedOver[topic] = 0
				}
				require.Less(t, passedOver[topic], len(active), "seed %d, topic %s", seed, topic)
			}
		}
	}
}

// A quota lets a busy client exceed the burst at times. A record of such a size must keep getting
// its chance beside busy partitions, and must not block them until it passes.
func TestRecordJustAboveTheBurstIsDelivered(t *testing.T) {
	for _, size := range []int{quotaBurst + 1, neverPasses - 1} {
		r := newThrottledReader(t, 3, 1, mib)
		r.poll(false)
		r.store.add(t, "t0", 0, size)
		pollTwice := func() {
			r.store.add(t, "t1", 0, 100)
			r.store.add(t, "t2", 0, 100)
			r.poll(false)
			r.store.add(t, "t1", 0, 100)
			r.poll(false)
		}
		for range 5 {
			pollTwice()
			require.Zero(t, r.lag("t2"), "size %d", size)
		}
		require.EqualValues(t, 1, r.lag("t0"), "size %d", size)
		r.allowance = size
		pollTwice()
		require.Zero(t, r.lag("t0"), "size %d", size)
	}
}

// A request passes over only a few records that exceed the quota. The next one goes on from there.
func TestManyRecordsExceedTheQuota(t *testing.T) {
	r := newThrottledReader(t, 12, 1, mib)
	r.poll(false)
	for _, topic := range r.topics[:11] {
		r.store.add(t, topic, 0, neverPasses)
	}
	r.store.add(t, "t11", 0, 100)
	_, delivered := r.poll(false)
	require.False(t, delivered)
	require.Len(t, r.store.reads, 9)
	served, _ := r.poll(false)
	require.Equal(t, map[string]bool{"t11": true}, served)
}

func TestFetchWithoutSessionKeepsItsOrderUnderAQuota(t *testing.T) {
	f := store("a", "b", "c")
	f.add(t, "a", 0, neverPasses)
	f.add(t, "b", 0, quotaBurst)
	f.add(t, "c", 0, 100)
	h := fetch.New(f, limits)
	send := func(asks ...ask) []got {
		req := request(asks...)
		req.SessionEpoch = -1
		resp, err := h.Handle(t.Context(), underQuota(), req)
		require.NoError(t, err)
		defer h.Spec().Throttled(resp)
		return parts(t, resp.(*kmsg.FetchResponse))
	}
	a, b, c := ask{"a", 0, 0, mib}, ask{"b", 0, 0, mib}, ask{"c", 0, 0, mib}
	for range 3 {
		require.Equal(t, []got{{"a", 0, 0, 0, 1, nil}, {"b", 0, 0, 0, 1, []int{quotaBurst}}, {"c", 0, 0, 0, 1, nil}}, send(a, b, c))
	}
	require.Equal(t, []got{{"a", 0, 0, 0, 1, []int{neverPasses}}}, send(a), "alone, the record makes the quota throttle the client")
}
