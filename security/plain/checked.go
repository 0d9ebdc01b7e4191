package plain

import (
	"context"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/internal/revocation"
)

// Checker reports whether a password is correct for a user; scram.Passwords
// implements it. An error means that the password could not be checked.
type Checker interface {
	Check(ctx context.Context, user, password string) (bool, error)
}

// Checked adapts a Checker to the interface Passwords, which reports a wrong password as ErrWrong.
func Checked(c Checker) Passwords { return checked{c} }

type checked struct{ checker Checker }

// Verify implements Passwords.
func (c checked) Verify(ctx context.Context, _ security.Requester, user, password string) error {
	switch correct, err := c.checker.Check(ctx, user, password); {
	case err != nil:
		return err
	case !correct:
		return ErrWrong
	}
	return nil
}

// WatchUser implements revocation.Source.
func (c checked) WatchUser(user string) (revoked func() bool) {
	return revocation.Watch(c.checker, user)
}
