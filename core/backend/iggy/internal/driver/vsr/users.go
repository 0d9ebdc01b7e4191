package vsr

import (
	"context"
	"errors"
	"strings"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// User implements driver.Users.
func (d *Driver) User(ctx context.Context, name string) (iggcon.UserInfoDetails, error) {
	if checkNames(name) != nil {
		return iggcon.UserInfoDetails{}, driver.ErrNoUser
	}
	return lookUp(ctx, d, pool.NameGetUser, codec.GetUser(name), d.dialect.DecodeUser, driver.ErrNoUser)
}

// UserNames implements driver.Users.
func (d *Driver) UserNames(ctx context.Context) ([]string, error) {
	return query(ctx, d, pool.NameGetUsers, codec.GetUsers(), d.dialect.DecodeUserNames)
}

// CheckPassword implements driver.Users. Server 0.9 does not tell an inactive user from
// a wrong password.
func (d *Driver) CheckPassword(ctx context.Context, name, password string) error {
	// With a leading zero byte in the password, the request also parses as a login with
	// the name as a token, and the server would try that next.
	if checkNames(name, password) != nil || password[0] == 0 || isNumeric(name) {
		return driver.ErrWrongPassword
	}
	if !d.Up() {
		return driver.Unavailable(errors.New("no connection to the Iggy server"))
	}
	start := time.Now()
	err := d.login(ctx, codec.Credentials{Username: name, Password: password})
	d.metrics.Observe(pool.NameCheckPassword, time.Since(start))
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*frame.Eviction](err); ok {
		switch refusal.Reason {
		case frame.InvalidCredentials, frame.InvalidToken, frame.MalformedLogin:
			return driver.ErrWrongPassword
		case frame.UserInactive:
			return driver.ErrInactive
		}
	}
	return driver.Unavailable(err)
}

// login tries the reachable nodes, the leader first, until one decides on the credentials.
func (d *Driver) login(ctx context.Context, credentials codec.Credentials) error {
	err := errNoQuorum
	for n := range d.nodes.Candidates(&d.leader) {
		if d.nodes.Replicated() && !n.Up() {
			continue
		}
		if err = n.Login(ctx, credentials); err == nil || ctx.Err() != nil || errors.As(err, new(*frame.Eviction)) {
			break
		}
	}
	return err
}

// isNumeric reports whether server 0.8 would read a name as a user ID. Such names are
// rejected with every server, so that an upgrade does not change who can log in.
func isNumeric(name string) bool {
	digits := strings.TrimPrefix(name, "+")
	return digits != "" && strings.Trim(digits, "0123456789") == ""
}
