package node

import (
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

// The pool's types.
type (
	Lane      = pool.Lane
	Name      = pool.Name
	Options   = pool.Options
	Metrics   = pool.Metrics
	LostError = pool.LostError
)

// The pool's lanes and kinds of requests.
const (
	Admin    = pool.Admin
	Send     = pool.Send
	Poll     = pool.Poll
	Priority = pool.Priority

	NameSend             = pool.NameSend
	NamePoll             = pool.NamePoll
	NameGetStats         = pool.NameGetStats
	NameGetClients       = pool.NameGetClients
	NameGetStream        = pool.NameGetStream
	NameGetTopics        = pool.NameGetTopics
	NameGetTopic         = pool.NameGetTopic
	NameCreateStream     = pool.NameCreateStream
	NameCreateTopic      = pool.NameCreateTopic
	NameCreatePartitions = pool.NameCreatePartitions
	NameUpdateTopic      = pool.NameUpdateTopic
	NameDeleteTopic      = pool.NameDeleteTopic
	NameGetUser          = pool.NameGetUser
	NameGetUsers         = pool.NameGetUsers
	NameCheckPassword    = pool.NameCheckPassword
)

// Unavailable is driver.Unavailable.
func Unavailable(cause error) error { return driver.Unavailable(cause) }

// BadReply is driver.BadReply.
func BadReply(err error) error { return driver.BadReply(err) }
