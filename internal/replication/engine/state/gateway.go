package state

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file lets a gateway with replica.source share the state with migrate commands. It marks the gateway's claims,
// stores that the replica has ended, and lets a command show that it is still alive.

// gatewayPrefix begins the Host of a gateway's claim. No host name has a space.
const gatewayPrefix = "the gateway "

// ByGateway reports whether the run is inside the target gateway, which may resume it at any time.
func (e Claim) ByGateway() bool { return strings.HasPrefix(e.Host, gatewayPrefix) }

// ClaimForGateway is Claim for a run inside the target. It returns ErrSuperseded if there has been
// a claim since the given generation, so that it never interrupts a command that it has not seen.
func (l *Log) ClaimForGateway(ctx context.Context, claim Claim, generation int64) error {
	if !claim.ByGateway() {
		claim.Host = gatewayPrefix + claim.Host
	}
	return l.claim(ctx, claim, generation)
}

// ReplicaEndedSubject is the subject of the Problem which says that the replica was promoted. A run withdraws only the
// problems of what it copies. This subject looks like a partition of the state topic, which no run copies, so it stays.
const ReplicaEndedSubject = "__kafka_gateway_migration/end"

// Ended reports whether the target must no longer follow its replica.source.
func (s *State) Ended() bool { return s.Problems[ReplicaEndedSubject].Message != "" }

// PromotedAll reports whether a topic was promoted, and so was every other that the source still had.
func (s *State) PromotedAll() (promoted bool) {
	for name, t := range s.Topics {
		if !t.FullyFinished && !slices.Contains(s.SourceSummary.DeletedTopics, name) {
			return false
		}
		promoted = promoted || t.FullyFinished
	}
	return promoted
}

// StoreEnd stores that the replica has ended, so that State.Ended is true from then on.
func (l *Log) StoreEnd(ctx context.Context) error {
	if l.State.Ended() {
		return nil
	}
	return l.Append(ctx, &Problem{Subject: ReplicaEndedSubject, Message: "the replica was promoted", Retrying: true})
}

// KeepAliveInterval is how long a command that works on mirrors may go without storing an entry.
const KeepAliveInterval = 10 * time.Second

// KeepAlive stores an entry without an effect if a command has stored nothing for KeepAliveInterval. A gateway takes a
// command that stores nothing for dead, and takes over from it.
func (l *Log) KeepAlive(ctx context.Context) error {
	byCommandOnMirrors := l.State.Claim.SameOffsets && !l.State.Claim.ByGateway()
	if !byCommandOnMirrors || time.Since(l.written) < KeepAliveInterval {
		return nil
	}
	return l.Append(ctx, &Problem{})
}

// Sleep waits for a time, and calls KeepAlive meanwhile.
func (l *Log) Sleep(ctx context.Context, d time.Duration) (err error) {
	for ; d > 0 && err == nil; d -= KeepAliveInterval {
		if err = backoff.Sleep(ctx, min(d, KeepAliveInterval)); err == nil {
			err = l.KeepAlive(ctx)
		}
	}
	return err
}

// End returns the offset up to which the state topic has been read.
func (l *Log) End() int64 { return l.end }
