package fetch

import (
	"context"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// wrapped reports whether the handler runs inside another one, or inside dispatch.Middleware.
// Such code may be older than sessions, and decide what to hide by the topics in the request. It
// would miss the other topics of an incremental response, so its requests get no session.
func (f fetcher) wrapped(call handler.Call) bool {
	return call.Served != nil && !f.self.is(call.Served)
}

// A session works only if the handler sees the partitions and offsets that the client sent.
// If middleware removes a partition from a request, the client takes it to be in the session
// and does not send it again. Such requests are therefore served without a session.

type fingerprintKey struct{}

var fingerprintSeed = maphash.MakeSeed()

// noteFingerprint records what the client sent, before any middleware runs.
func noteFingerprint(ctx context.Context, req *kmsg.FetchRequest) context.Context {
	if req.SessionEpoch == finalEpoch {
		return ctx
	}
	return context.WithValue(ctx, fingerprintKey{}, fingerprint(req))
}

// rewritten reports whether a request's partitions or offsets are not the client's.
func rewritten(ctx context.Context, req *kmsg.FetchRequest) bool {
	sent, ok := ctx.Value(fingerprintKey{}).(uint64)
	return ok && sent != fingerprint(req)
}

// fingerprint hashes the partitions and offsets of a request, in any order.
func fingerprint(req *kmsg.FetchRequest) (sum uint64) {
	type partition struct {
		topic         uint64
		index, offset int64
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := maphash.Comparable(fingerprintSeed, topicKey{t.Topic, t.TopicID})
		for j := range t.Partitions {
			p := &t.Partitions[j]
			sum += maphash.Comparable(fingerprintSeed, partition{topic, int64(p.Partition), p.FetchOffset})
		}
	}
	return sum
}
