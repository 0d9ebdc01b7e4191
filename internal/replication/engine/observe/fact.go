package observe

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file defines Fact, in which the package returns every reading, so that no caller can mistake a failed request
// for something that does not exist.

// Presence says whether something exists.
type Presence int8

// The zero Presence is Unknown.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Certainty says whether an object, such as a topic, is known to exist, and since when.
type Certainty struct {
	Presence Presence
	// Since is when it was read, or when it became unknown.
	Since time.Time
	// Err says why it is unknown. It is nil if nobody has asked yet.
	Err error
}

// Known reports whether it is present or absent.
func (c Certainty) Known() bool { return c.Presence != Unknown }

// Present reports whether it is known to exist.
func (c Certainty) Present() bool { return c.Presence == Present }

// Absent reports whether it is known not to exist.
func (c Certainty) Absent() bool { return c.Presence == Absent }

// Fact is a value with its certainty. Unless it is present, the value is zero or partial.
type Fact[T any] struct {
	Certainty
	Value T
}

// PresentFact returns a fact that is present.
func PresentFact[T any](value T, at time.Time) Fact[T] {
	return Fact[T]{Certainty{Presence: Present, Since: at}, value}
}

func absent(at time.Time) Certainty { return Certainty{Presence: Absent, Since: at} }

// StopCauseFact turns the result of a successful check into a fact. The cause is present, or absent if it is nil.
func StopCauseFact(stopCause error, at time.Time) Fact[error] {
	if stopCause == nil {
		return Fact[error]{Certainty: absent(at)}
	}
	return PresentFact(stopCause, at)
}

// factOrFatal turns the result of a request into a fact, which is unknown after an error. It returns only a fatal error.
func factOrFatal[T any](ctx context.Context, value T, err error) (Fact[T], error) {
	switch {
	case cluster.IsFatal(ctx, err):
		return Fact[T]{}, err
	case err != nil:
		return Fact[T]{Certainty: Certainty{Since: time.Now(), Err: err}}, nil
	}
	return PresentFact(value, time.Now()), nil
}

// unknownTimes remembers since when each fact has been unknown. A round is one snapshot, or one reading of the groups.
// A fact that fails in consecutive rounds keeps the time of its first failure, and any other is forgotten.
type unknownTimes struct {
	roundBeganAt      time.Time
	previous, current map[string]time.Time
}

func (u *unknownTimes) beginRound(now time.Time) {
	u.roundBeganAt = now
	u.previous = u.current
	u.current = map[string]time.Time{}
}

// unknown returns the certainty of a fact that this round has failed to read. key identifies the fact across rounds.
func (u *unknownTimes) unknown(key string, reason error) Certainty {
	since, continues := u.previous[key]
	if !continues {
		since = u.roundBeganAt
	}
	u.current[key] = since
	return Certainty{Since: since, Err: reason}
}

// noOffset stands for an offset that does not exist, as in Kafka's protocol. It is below every real offset.
const noOffset = -1
