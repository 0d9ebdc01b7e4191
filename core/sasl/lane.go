package sasl

import (
	"context"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/security"
)

// mostCredit bounds the right logins that an address is credited with.
const mostCredit = 8

// mostInTurn is after how many tokens the turn of an address ends although none was wrong.
const mostInTurn = 16

// looked is what came of a token that was looked at.
type looked uint8

const (
	undecided looked = iota
	right            // the client is in
	wrong            // a guess
)

// standing is how an address stands in the lane, by the lane's mu.
type standing struct {
	ended  time.Time // its last turn
	tokens int       // looked at since
	credit int       // right logins that no wrong guess has used up yet
}

// lane lets in one after the other. Addresses take turns, and where one that many share has
// its turn, everybody there is looked at until one is wrong, mostInTurn at most. First goes an
// address with right logins that wrong guesses have not used up; but after each of its turns
// one is given without regard to that, so that nobody who has an account keeps out all others.
// Then goes the address whose last turn is the longest ago. In order of arrival those who mean
// no harm would wait behind all guesses of all suspects.
// It is safe for concurrent use.
type lane struct {
	line *security.Line[*standing]

	mu   sync.Mutex
	fair bool // the next turn is nobody's by credit
}

func newLane() *lane { return &lane{line: security.NewLine[*standing](1)} }

// take waits for the place. The error is that of ctx, which ended before; else give has to follow.
func (l *lane) take(ctx context.Context, of *standing) error { return l.line.Take(ctx, of) }

// give gives the place to the next.
func (l *lane) give() {
	l.line.Give(func(waiting []security.Waiting[*standing]) (next int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i, w := range waiting {
			if l.before(w.Who, waiting[next].Who) {
				next = i
			}
		}
		return next
	})
}

// before reports whether an address goes before another one. The caller holds mu.
func (l *lane) before(a, b *standing) bool {
	if !l.fair && (a.credit > 0) != (b.credit > 0) {
		return a.credit > 0
	}
	return a.ended.Before(b.ended)
}

// looked notes what came of a token.
func (l *lane) looked(of *standing, how looked) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if of.tokens++; how == wrong || of.tokens == mostInTurn {
		of.ended, of.tokens = time.Now(), 0
		l.fair = of.credit > 0
	}
	switch how {
	case right:
		of.credit = min(of.credit+1, mostCredit)
	case wrong:
		of.credit = max(of.credit-1, 0)
	}
}
