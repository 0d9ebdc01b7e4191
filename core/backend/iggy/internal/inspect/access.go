package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// rootID is the ID of Iggy's root user, whose permissions cannot be changed.
const rootID = 0

// CheckOwnUser warns if the gateway is Iggy's root user.
func (i Inspector) CheckOwnUser(ctx context.Context) {
	switch id, err := i.Server.OwnUserID(ctx); {
	case driver.Code(err) == ierror.UnauthorizedCode: // root has every permission
	case err != nil:
		i.note("the gateway cannot tell whether it is Iggy's root user; check again", zap.Error(err))
	case id == rootID:
		i.warn("the gateway is Iggy's root user, so its credentials can change every stream and user; give it a user and a token of its own, as in docs/tasks/run-on-iggy.md#create-a-token")
	}
}

const accessUnknown = "the gateway cannot tell which other Iggy users can read or write the internal stream"

// CheckInternalAccess names every other user who can read or write the internal stream, or says that
// it cannot tell. With driver.Capabilities.InheritedPermissions, a user can have access that nobody has granted.
func (i Inspector) CheckInternalAccess(ctx context.Context) {
	err := i.checkInternalAccess(ctx)
	switch {
	case driver.Code(err) == ierror.UnauthorizedCode:
		i.note(accessUnknown+"; give its user the permissions read_users and read_servers", zap.Error(err))
	case err != nil:
		i.note(accessUnknown+"; check again", zap.Error(err))
	}
}

func (i Inspector) checkInternalAccess(ctx context.Context) error {
	users, err := i.otherUsers(ctx)
	if err != nil {
		return err
	}
	stream, err := i.Server.Stream(ctx, i.InternalStream)
	exists := err == nil
	if !exists && !driver.IsMissing(err) {
		return err
	}
	var exposed []string
	mayInherit := false
	for _, user := range users {
		if user.Id == rootID {
			i.note("Iggy's root user can always read and write the internal stream; give its password and tokens to no application", zap.String("user", user.Username))
			continue
		}
		if user.Permissions == nil {
			continue
		}
		granted := globalAccess(user.Permissions.Global)
		if exists {
			granted |= streamAccess(user.Permissions.Streams[int(stream.Id)])
		} else if len(user.Permissions.Streams) > 0 && i.Server.Capabilities().InheritedPermissions {
			mayInherit = true
		}
		if granted != 0 { // also for an inactive user, who may still be connected
			exposed = append(exposed, fmt.Sprint(user.Username, " can ", granted))
		}
	}
	if exposed != nil {
		slices.Sort(exposed)
		fields := []zap.Field{zap.String("users", strings.Join(exposed, ", "))} // not list(), which would leave some users out
		if exists {
			fields = append(fields, zap.Uint32("stream_id", stream.Id))
		}
		i.warn("other Iggy users can read or write the internal stream, which has the gateway's users and ACLs; replace their global permissions with ones on their own streams, and revoke those on this stream's ID, which a deleted stream may have had",
			fields...)
	}
	if mayInherit {
		i.note(accessUnknown + ", which does not exist yet and may get a deleted stream's permissions; check again when a gateway has run")
	}
	return nil
}

// otherUsers returns all users but the gateway's own.
func (i Inspector) otherUsers(ctx context.Context) ([]iggcon.UserInfoDetails, error) {
	listed, err := i.Server.ListUsers(ctx)
	if err != nil {
		return nil, err
	}
	names := driver.UserNames(listed)
	var users []iggcon.UserInfoDetails
	for _, name := range names {
		user, err := i.Server.User(ctx, name)
		if errors.Is(err, driver.ErrNoUser) { // it has just been deleted
			continue
		}
		if err != nil {
			return nil, err
		}
		users = append(users, user)
	}
	if !i.UsesToken && slices.Contains(names, i.Client.Username) { // otherwise external_auth has mapped that name
		return slices.DeleteFunc(users, func(u iggcon.UserInfoDetails) bool { return u.Username == i.Client.Username }), nil
	}
	own, err := i.Server.OwnUserID(ctx)
	return slices.DeleteFunc(users, func(u iggcon.UserInfoDetails) bool { return u.Id == own }), err
}

// access is a bit set of what a user can do with a stream's messages.
type access uint8

const (
	reads access = 1 << iota
	writes
	grants // the user can grant any permission, also to itself
)

func (a access) String() string {
	switch a &^ grants {
	case reads | writes:
		return "read and write"
	case reads:
		return "read"
	case writes:
		return "write"
	}
	return "grant itself access"
}

// accessOf follows Iggy's rules, which are the same at every level: a permission to manage includes polling
// and sending, and one to read settings includes polling.
func accessOf(manage, read, poll, send bool) (a access) {
	if manage || read || poll {
		a |= reads
	}
	if manage || send {
		a |= writes
	}
	return a
}

func globalAccess(p iggcon.GlobalPermissions) access {
	a := accessOf(p.ManageStreams || p.ManageTopics, p.ReadStreams || p.ReadTopics, p.PollMessages, p.SendMessages)
	if p.ManageUsers {
		a |= grants
	}
	return a
}

// streamAccess counts the permissions on every topic ID, because the journal moves to new topics. p may be nil.
func streamAccess(p *iggcon.StreamPermissions) access {
	if p == nil {
		return 0
	}
	a := accessOf(p.ManageStream || p.ManageTopics, p.ReadStream || p.ReadTopics, p.PollMessages, p.SendMessages)
	for _, t := range p.Topics {
		a |= accessOf(t.ManageTopic, t.ReadTopic, t.PollMessages, t.SendMessages)
	}
	return a
}
