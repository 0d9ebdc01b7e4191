package memory

import (
	"sync"

	"go.uber.org/zap"
)

// advice logs a recommendation of the durable coordinator, once, when it first sees an application that suffers from
// losing its group at a restart. The operator would otherwise find out only at a restart, from symptoms that do not
// name the cause.
type advice struct {
	log  *zap.Logger
	once sync.Once
}

// advising makes a new coordinator write its advice to log, unless that is nil.
func (c *Coordinator) advising(log *zap.Logger) *Coordinator {
	if log != nil {
		c.advice = &advice{log: log.Named("groups")}
	}
	return c
}

func (a *advice) give(user, group string) {
	if a == nil {
		return
	}
	a.once.Do(func() {
		a.log.Warn("the memory coordinator forgets its members at a restart, which pauses Kafka Connect, rebalances Kafka Streams and aborts transactions; set groups.coordinator to durable",
			zap.String("used_by", user), zap.String("group", group))
	})
}
