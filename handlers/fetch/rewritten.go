package fetch

import (
	"context"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// This file detects the requests that must be served without a fetch session (KIP-227), because
// middleware or a plugin could conflict with the session.

// fingerprintKey is the context key for the hash of the request as the client sent it.
//
// A session works only if the handler sees the partitions and offsets that the client sent. If
// middleware removes a partition from a request, the client still believes that the partition is in
// the session, and never sends it again. So a request whose hash has changed is served without a
// session.
type fingerprintKey struct{}

var fingerprintSeed = maphash.MakeSeed()

// saveFingerprint records what the client sent, before any middleware runs.
func saveFingerprint(ctx context.Context, call handler.Call, req *kmsg.FetchRequest, next handler.Handler) (kmsg.Response, error) {
	// A request with the final epoch wants no session, and next is direct only without middleware.
	if req.SessionEpoch != finalEpoch && !handler.IsDirect(next) {
		ctx = context.WithValue(ctx, fingerprintKey{}, fingerprint(req))
	}
	return next.Handle(ctx, call, req)
}

// requestRewritten reports whether middleware has changed the partitions or offsets that the client
// sent.
func requestRewritten(ctx context.Context, req *kmsg.FetchRequest) bool {
	sent, ok := ctx.Value(fingerprintKey{}).(uint64)
	return ok && sent != fingerprint(req)
}

// fingerprint hashes the partitions and offsets of a request. Their order does not affect the hash.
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
