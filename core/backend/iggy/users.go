package iggy

import (
	"context"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// These are errors of [Store.User] and [Store.CheckPassword].
var (
	// ErrNoUser means that the server has no user with that name.
	ErrNoUser = driver.ErrNoUser
	// ErrWrongPassword means that the password is wrong, or that the user does not exist.
	ErrWrongPassword = driver.ErrWrongPassword
	// ErrMappedUser means that the server's external_auth has accepted the password for another user. An error that
	// matches it also matches ErrWrongPassword.
	ErrMappedUser = driver.ErrMappedUser
	// ErrInactive means that the user is deactivated. The server reports this even for a wrong password.
	ErrInactive = driver.ErrInactive
)

// ErrorCode returns the code with which the Iggy server has rejected a request, or 0 for any other error.
func ErrorCode(err error) ierror.Code { return driver.Code(err) }

// Place identifies an Iggy topic by the numeric IDs of its stream and of itself, which is how Iggy's
// permissions refer to it.
type Place struct{ Stream, Topic uint32 }

// Places maps Iggy's numeric IDs to the names of the streams and the Kafka topics that the gateway serves. An
// authorizer needs it to apply Iggy's permissions to Kafka topics.
type Places struct {
	// Streams maps the ID of each existing stream to its name.
	Streams map[uint32]string
	// Missing reports that a configured stream does not exist yet. It is created with its first topic.
	Missing bool
	// Topics maps each Iggy topic to the name under which Kafka clients see it.
	Topics map[Place]string
}

// User returns a user of the Iggy server with its permissions. It returns ErrNoUser if there is no such
// user, and backend.ErrUnavailable if the server cannot be asked. If the gateway's own user lacks the
// permission read_users, ErrorCode returns 41 for the error.
func (s *Store) User(ctx context.Context, name string) (iggcon.UserInfoDetails, error) {
	if err := s.serving(); err != nil {
		return iggcon.UserInfoDetails{}, err
	}
	return s.server.User(ctx, name)
}

// UserNames returns the names of all users of the Iggy server. Like [Store.User], it needs the permission
// read_users.
func (s *Store) UserNames(ctx context.Context) ([]string, error) {
	users, err := s.listUsers(ctx)
	return driver.UserNames(users), err
}

// ActiveUserNames is like [Store.UserNames], but leaves out the deactivated users.
func (s *Store) ActiveUserNames(ctx context.Context) ([]string, error) {
	users, err := s.listUsers(ctx)
	return driver.UserNames(slices.DeleteFunc(users, func(u iggcon.UserInfo) bool { return u.Status != iggcon.Active })), err
}

func (s *Store) listUsers(ctx context.Context) ([]iggcon.UserInfo, error) {
	if err := s.serving(); err != nil {
		return nil, err
	}
	return s.server.ListUsers(ctx)
}

// CheckPassword verifies a user's password with the Iggy server. It returns ErrWrongPassword for a
// wrong password or an unknown user, and ErrInactive for a deactivated user. Any other error means that
// the password could not be checked.
func (s *Store) CheckPassword(ctx context.Context, name, password string) error {
	if err := s.serving(); err != nil {
		return err
	}
	return s.server.CheckPassword(ctx, name, password)
}

// StreamOf returns the name of the Iggy stream that holds a Kafka topic, or would hold it if it were created.
// It uses only the configuration, and sends no request.
func (s *Store) StreamOf(topic string) string { return s.names.Locate(topic).Stream }

// Mapped reports whether iggy.topic_map has entries, so that topics may be in other streams than the default
// one.
func (s *Store) Mapped() bool { return s.names.Mapped() }

// Places returns the IDs of the streams and topics that the gateway serves. The list of topics may be up to a
// second old.
func (s *Store) Places(ctx context.Context) (Places, error) {
	if err := s.serving(); err != nil {
		return Places{}, err
	}
	topics, err := s.catalog.Recent(ctx)
	if err != nil {
		return Places{}, err
	}
	all := Places{Streams: map[uint32]string{}, Topics: map[Place]string{}}
	ids := map[string]uint32{}
	for _, name := range s.names.Streams() {
		stream, err := s.server.Stream(ctx, name)
		switch {
		case driver.IsMissing(err):
			all.Missing = true
			continue
		case err != nil:
			return Places{}, err
		}
		ids[name], all.Streams[stream.Id] = stream.Id, name
	}
	for _, t := range topics {
		if stream, ok := ids[t.Slot.Stream]; ok {
			all.Topics[Place{stream, t.Slot.Number}] = t.Info.Name
		}
	}
	return all, nil
}
