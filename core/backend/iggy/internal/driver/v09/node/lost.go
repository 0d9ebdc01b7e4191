package node

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
)

// With server 0.10, the session of a lost write can be continued through any node.

var errNotFinal = errors.New("the Iggy server does not prove that its result is final")

// Repeat sends a lost metadata write again. If the server gives its final result, Repeat logs out
// and returns that. work is as in Request. The error may be ErrSessionEnded.
func (p *Pool) Repeat(ctx context.Context, lost *pool.LostError, work time.Duration) (final Response, err error) {
	err = p.resume(ctx, lost, work, func(_ *session, c *pool.Conn) error {
		response, err := c.Repeat(lost)
		if err != nil {
			return err
		}
		final = Response(response)
		_, err = final.Result()
		if proven, _ := final.Commit(); !proven || codec.Transient(driver.Code(err)) {
			return errNotFinal
		}
		return nil
	})
	return final, err
}

// LogOut ends the session of a lost write. It returns nil if that has ended already.
func (p *Pool) LogOut(ctx context.Context, lost *pool.LostError) error {
	err := p.resume(ctx, lost, 0, func(s *session, c *pool.Conn) error { return s.logOut(c.RoundTrip) })
	if errors.Is(err, ErrSessionEnded) {
		return nil
	}
	return err
}

// resume calls f on a new connection in the session of a lost write.
func (p *Pool) resume(ctx context.Context, lost *pool.LostError, work time.Duration, f func(*session, *pool.Conn) error) error {
	pooled, ok := lost.Session.(*pooledSession)
	if !ok || !pooled.resumable() {
		return ErrSessionEnded
	}
	pooled.bindOnly = true
	ctx, cancel := context.WithTimeout(ctx, p.cfg.RequestTimeout+work)
	defer cancel()
	return p.Use(ctx, pooled.session, func(c *pool.Conn) error { return f(pooled.session, c) })
}
