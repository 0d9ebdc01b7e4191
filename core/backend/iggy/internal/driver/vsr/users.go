package vsr

import (
	"context"
	"errors"
	"fmt"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// User implements driver.Users.
func (d *Driver) User(ctx context.Context, name string) (iggcon.UserInfoDetails, error) {
	if checkNames(name) != nil {
		return iggcon.UserInfoDetails{}, driver.ErrNoUser
	}
	return lookUp(ctx, d, pool.NameGetUser, codec.GetUser(name), d.dialect.DecodeUser, driver.ErrNoUser)
}

// ListUsers implements driver.Users.
func (d *Driver) ListUsers(ctx context.Context) ([]iggcon.UserInfo, error) {
	return query(ctx, d, pool.NameGetUsers, codec.GetUsers(), d.dialect.DecodeUsers)
}

// OwnUserID implements driver.Driver.
func (d *Driver) OwnUserID(ctx context.Context) (uint32, error) {
	return query(ctx, d, pool.NameGetMe, codec.GetMe(), codec.DecodeOwnUserID)
}

// Tokens implements driver.Driver.
func (d *Driver) Tokens(ctx context.Context) (map[string]time.Time, error) {
	return query(ctx, d, pool.NameGetTokens, codec.GetTokens(), codec.DecodeTokens)
}

// CheckPassword implements driver.Users. Server 0.9 does not tell an inactive user from
// a wrong password.
func (d *Driver) CheckPassword(ctx context.Context, name, password string) error {
	// With a leading zero byte in the password, the request also parses as a login with
	// the name as a token, and the server would try that next.
	if checkNames(name, password) != nil || password[0] == 0 || driver.IsUserID(name) {
		return driver.ErrWrongPassword
	}
	if !d.Up() {
		return driver.Unavailable(pool.ErrUnreachable)
	}
	if err := d.checks.wait(ctx); err != nil {
		return driver.Unavailable(err)
	}
	server := d.nodes.Nodes()[0]
	if d.nodes.Replicated() { // any other node may not know the current password yet
		var err error
		if server, err = d.confirmLeader(ctx); err != nil {
			return driver.Unavailable(err)
		}
	}
	start := time.Now()
	err := server.Login(ctx, codec.Credentials{Username: name, Password: password})
	d.metrics.Observe(pool.NameCheckPassword, time.Since(start))
	if refusal, ok := errors.AsType[*frame.Eviction](err); ok {
		switch refusal.Reason {
		case frame.InvalidCredentials, frame.InvalidToken, frame.MalformedLogin:
			return driver.ErrWrongPassword
		case frame.UserInactive:
			return driver.ErrInactive
		}
	}
	d.checks.spend() // unless the server has refused the login, it may have opened a session
	if errors.Is(err, driver.ErrMappedUser) {
		return fmt.Errorf("%w: %w", driver.ErrWrongPassword, err)
	}
	if err != nil {
		return driver.Unavailable(err)
	}
	return nil
}

// Server 0.10 keeps an ended session in a table of 8,192 until every partition has synced a write
// that retires it. With 1,000 partitions that frees about 1.3 a second. A full table refuses all
// logins, also the gateway's own.
const (
	sessionRate  = 1 // a second
	sessionBurst = 1000
)

// sessionBudget limits the sessions that password checks open. A wrong password opens none, so it
// cannot use up the budget. The zero value has no limit.
type sessionBudget struct{ limiter *rate.Limiter }

func (b sessionBudget) wait(ctx context.Context) error {
	for b.limiter != nil && b.limiter.Tokens() < 1 {
		if err := backoff.Sleep(ctx, pool.Pacing.Max); err != nil {
			return fmt.Errorf("too many password checks for the session table of Iggy 0.10; raise sasl.iggy.cache_time, or use SCRAM: %w", err)
		}
	}
	return nil
}

func (b sessionBudget) spend() {
	if b.limiter != nil {
		b.limiter.Reserve() // concurrent checks can overdraw it
	}
}
