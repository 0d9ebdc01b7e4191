package codec

import iggcon "github.com/apache/iggy/foreign/go/contracts"

// GetUser asks for a user. The response is empty if there is none.
func GetUser(name string) Request { return read(codeGetUser, newWriter().id(name)) }

// DecodeUser decodes a user and its permissions.
func (d Dialect) DecodeUser(body []byte) (iggcon.UserInfoDetails, error) {
	r := reader{rest: body}
	return r.withPermissions(r.user(d))
}

// withPermissions reads the permissions that follow a user.
func (r *reader) withPermissions(info iggcon.UserInfo) (iggcon.UserInfoDetails, error) {
	user := iggcon.UserInfoDetails{UserInfo: info}
	if !r.bool() {
		return user, r.err
	}
	block := reader{rest: r.bytes32(), err: r.err}
	user.Permissions = block.permissions()
	return user, block.err
}

// GetUsers lists the users.
func GetUsers() Request { return read(codeGetUsers, newWriter()) }

// DecodeUsers decodes that list.
func (d Dialect) DecodeUsers(body []byte) ([]iggcon.UserInfo, error) {
	r := reader{rest: body}
	var users []iggcon.UserInfo
	for r.more() {
		users = append(users, r.user(d))
	}
	return users, r.err
}

func (r *reader) user(d Dialect) iggcon.UserInfo {
	u := r.userHead()
	r.bytes32() // options
	if d == V010 {
		r.bytes32() // their defaults
	}
	return u
}

// userHead reads the fields of a user that all servers have.
func (r *reader) userHead() iggcon.UserInfo {
	const active = 1
	u := iggcon.UserInfo{Id: r.u32(), CreatedAt: r.u64(), Status: iggcon.Inactive}
	if r.u8() == active {
		u.Status = iggcon.Active
	}
	u.Username = r.name()
	return u
}

// permissions reads nested lists, in which a flag precedes each element and ends the list.
func (r *reader) permissions() *iggcon.Permissions {
	p := &iggcon.Permissions{
		Global: iggcon.GlobalPermissions{
			ManageServers: r.bool(), ReadServers: r.bool(), ManageUsers: r.bool(), ReadUsers: r.bool(),
			ManageStreams: r.bool(), ReadStreams: r.bool(), ManageTopics: r.bool(), ReadTopics: r.bool(),
			PollMessages: r.bool(), SendMessages: r.bool(),
		},
		Streams: map[int]*iggcon.StreamPermissions{},
	}
	for r.bool() {
		id := int(r.u32())
		stream := &iggcon.StreamPermissions{
			ManageStream: r.bool(), ReadStream: r.bool(), ManageTopics: r.bool(), ReadTopics: r.bool(),
			PollMessages: r.bool(), SendMessages: r.bool(), Topics: map[int]*iggcon.TopicPermissions{},
		}
		for r.bool() {
			topic := int(r.u32())
			stream.Topics[topic] = &iggcon.TopicPermissions{
				ManageTopic: r.bool(), ReadTopic: r.bool(), PollMessages: r.bool(), SendMessages: r.bool(),
			}
		}
		p.Streams[id] = stream
	}
	return p
}
