package standintest

import (
	"strconv"
	"strings"
)

const (
	active   = 1
	inactive = 2
)

// accounts holds users and their tokens. The server's mu is held in all of its methods.
type accounts struct {
	options Options
	disk    *disk

	users  slab[user]
	tokens map[string]token // by secret
}

// user is a user of the server. The first is the root user, who may do everything.
type user struct {
	id             uint32
	name, password string
	status         uint8
	created        uint64
	// permissions are encoded as in a request: ten bytes with a 1 for each global permission that is granted, and
	// then the permissions for streams. It is nil for a user without any.
	permissions []byte
}

// rootPermissions are all global ones, and none for streams.
var rootPermissions = []byte{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 0}

// Positions of global permissions in user.permissions.
const (
	manageUsers = 2
	readUsers   = 3
)

// may reports whether the user of a connection has one of some global permissions.
func (a *accounts) may(c *conn, permissions ...int) bool {
	u := a.users.get(c.user)
	for _, at := range permissions {
		if u != nil && at < len(u.permissions) && u.permissions[at] == 1 {
			return true
		}
	}
	return false
}

func (a *accounts) user(at identifier) *user {
	if at.numeric {
		return a.users.get(at.number)
	}
	return a.userNamed(at.name)
}

// userAtLogin finds the user for a login. Like server 0.8, it reads a numeric name as a user ID.
func (a *accounts) userAtLogin(name string) *user {
	if number, err := strconv.ParseUint(strings.TrimPrefix(name, "+"), 10, 32); err == nil {
		return a.users.get(uint32(number))
	}
	return a.userNamed(name)
}

func (a *accounts) userNamed(name string) *user {
	for _, u := range a.users.all() {
		if u.name == name {
			return u
		}
	}
	return nil
}

func (u *user) describe(w *writer) {
	w.u32(u.id)
	w.u64(u.created)
	w.u8(u.status)
	w.string8(u.name)
}

func (a *accounts) describeUser(w *writer, u *user) {
	u.describe(w)
	a.options.Build.noOptions(w)
	if u.permissions == nil && a.options.Build.is09() {
		w.u32(0)
		return
	}
	if u.permissions == nil {
		w.u8(0)
		return
	}
	w.u8(1)
	w.string32(string(u.permissions))
}

// getUser returns an empty response for a missing user.
func (a *accounts) getUser(c *conn, body *reader) (uint32, []byte) {
	u := a.user(body.identifier())
	switch {
	case body.failed != 0:
		return body.failed, nil
	case u == nil:
		return 0, nil
	case u.id != c.user && !a.may(c, manageUsers, readUsers):
		return errUnauthorized, nil
	}
	var w writer
	a.describeUser(&w, u)
	return 0, w
}

func (a *accounts) getUsers(c *conn, _ *reader) (uint32, []byte) {
	if !a.may(c, manageUsers, readUsers) {
		return errUnauthorized, nil
	}
	var w writer
	for _, u := range a.users.all() {
		u.describe(&w)
		a.options.Build.noOptions(&w)
	}
	return 0, w
}

// permissions reads optional permissions, and returns nil if there are none.
func (r *reader) permissions() []byte {
	if r.u8() != 1 {
		return nil
	}
	return append([]byte{}, r.take(int(r.u32()))...)
}

func (a *accounts) createUser(c *conn, body *reader) (uint32, []byte) {
	u := &user{name: body.name(), password: body.string8(), status: body.u8(), permissions: body.permissions(), created: stamp().now}
	switch {
	case body.failed != 0:
		return body.failed, nil
	case !a.may(c, manageUsers):
		return errUnauthorized, nil
	case a.userNamed(u.name) != nil:
		return errUserExists, nil
	}
	if _, status := a.existingGrants(u.permissions); status != 0 {
		return status, nil
	}
	u.id = a.users.add(u)
	var w writer
	a.describeUser(&w, u)
	return 0, w
}

// changeUser returns the user that a request wants to change, or the status that refuses the request.
func (a *accounts) changeUser(c *conn, body *reader) (*user, uint32) {
	u := a.user(body.identifier())
	switch {
	case body.failed != 0:
		return nil, body.failed
	case !a.may(c, manageUsers):
		return nil, errUnauthorized
	case u == nil:
		return nil, errResourceNotFound
	}
	return u, 0
}

func (a *accounts) updateUser(c *conn, body *reader) (uint32, []byte) {
	u, status := a.changeUser(c, body)
	if status != 0 {
		return status, nil
	}
	name, now := u.name, u.status
	if body.u8() == 1 {
		name = body.name()
	}
	if body.u8() == 1 {
		now = body.u8()
	}
	if other := a.userNamed(name); other != nil && other != u {
		return errUserExists, nil
	}
	if body.failed == 0 {
		u.name, u.status = name, now
	}
	return body.failed, nil
}

func (a *accounts) deleteUser(c *conn, body *reader) (uint32, []byte) {
	u, status := a.changeUser(c, body)
	switch {
	case status != 0:
		return status, nil
	case u.id == rootUser:
		return errCannotDeleteUser, nil
	}
	a.users.remove(u.id)
	return 0, nil
}

func (a *accounts) updatePermissions(c *conn, body *reader) (uint32, []byte) {
	u, status := a.changeUser(c, body)
	if status != 0 {
		return status, nil
	}
	permissions := body.permissions()
	switch {
	case body.failed != 0:
		return body.failed, nil
	case u.id == rootUser:
		return errCannotChangePermissions, nil
	}
	if _, status := a.existingGrants(permissions); status != 0 {
		return status, nil
	}
	u.permissions = permissions
	return 0, nil
}

func (a *accounts) changePassword(c *conn, body *reader) (uint32, []byte) {
	at, old, next := body.identifier(), body.string8(), body.string8()
	u := a.user(at)
	switch {
	case body.failed != 0:
		return body.failed, nil
	case u == nil:
		return errResourceNotFound, nil
	case u.id != c.user && !a.may(c, manageUsers):
		return errUnauthorized, nil
	case u.password != old:
		return errInvalidCredentials, nil
	}
	u.password = next
	return 0, nil
}

func (a *accounts) patchUser(c *conn, id identifier, p patch) uint32 {
	u := a.user(id)
	switch {
	case !a.may(c, manageUsers):
		return errUnauthorized
	case u == nil:
		return errResourceNotFound
	}
	name := p.take(keyUsername, u.name)
	status, valid := map[string]uint8{"": u.status, "active": active, "inactive": inactive}[p.take(keyStatus, "")]
	switch other := a.userNamed(name); {
	case !valid:
		return errInvalidOption
	case u.id == rootUser && status == inactive:
		return errCannotModifyRoot
	case other != nil && other != u:
		return errUserExists
	}
	u.name, u.status = name, status
	return 0
}
