package v08

import (
	"cmp"
	"errors"
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// clientVersion is the version that a login states: that of the SDK whose requests the driver sends.
const clientVersion = "0.8.0"

// This file authenticates connections: the pool's own (pooledSession), and the temporary ones that check a user's
// password (passwordSession).

// session has the common methods of a pool.Session. Server 0.8 knows only connections.
type session struct{}

func (session) Seal([]byte) uint64 { return 0 }
func (session) Close(*pool.Conn)   {}

// passwordSession only authenticates.
type passwordSession struct {
	session
	name, password string
}

func (s passwordSession) Open(c *pool.Conn) (peer string, err error) {
	version := newRequest(codeLogin).name(s.name).name(s.password).u32(uint32(len(clientVersion)))
	return "", login(c, append(version, clientVersion...).u32(0))
}

// login clears the request, which holds a secret.
func login(c *pool.Conn, r request) error {
	response, err := c.RoundTrip(r.frame())
	clear(r)
	if err == nil && response.Status == 0 && len(response.Body) < 4 {
		return driver.BadReply(errors.New("a login without a user ID"))
	}
	return cmp.Or(err, statusError(response))
}

// pooledSession has the gateway's own credentials.
type pooledSession struct {
	session
	cfg driver.Config
}

// Open also asks for the connection's address as the server sees it, which differs from the
// local one behind address translation.
func (s pooledSession) Open(c *pool.Conn) (peer string, err error) {
	if s.cfg.Token != "" {
		err = login(c, newRequest(codeLoginWithToken).name(s.cfg.Token))
	} else {
		_, err = passwordSession{name: s.cfg.Username, password: s.cfg.Password}.Open(c)
	}
	if err != nil {
		return "", s.explain(err)
	}
	response, err := c.RoundTrip(newRequest(codeGetMe).frame())
	if err != nil || response.Status != 0 {
		return "", err
	}
	peer, _ = codec.DecodeMe(response.Body) // without a readable address, the local one is the best guess
	return peer, nil
}

// explain makes a refusal of the credentials final.
func (s pooledSession) explain(err error) error {
	key, code := "iggy.username, iggy.password", driver.Code(err)
	if s.cfg.Token != "" {
		key = "iggy.token"
		if code == ierror.ResourceNotFoundCode {
			err = fmt.Errorf("there is no such personal access token (%d)", code)
		}
	}
	switch code {
	case ierror.InvalidCredentialsCode, ierror.InvalidUsernameCode, ierror.InvalidPasswordCode, ierror.UserInactiveCode,
		ierror.UnauthenticatedCode, ierror.UnauthorizedCode, ierror.ResourceNotFoundCode,
		ierror.InvalidPersonalAccessTokenCode, ierror.PersonalAccessTokenExpiredCode:
		return &driver.ConfigError{Key: key, Cause: fmt.Errorf("the Iggy server at %s refuses the login: %w", s.cfg.Address, err)}
	}
	return err
}
