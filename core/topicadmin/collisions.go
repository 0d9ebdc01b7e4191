package topicadmin

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicname"
)

// Collisions finds an existing topic whose name differs from a new name only in dots and underscores, such as a.b and
// a_b; see [topicname.Key]. It lists the topics once, when first needed, so use a new one for each request.
type Collisions struct {
	Topics backend.Topics
	names  map[string]string // by key
}

// Find returns the existing topic that name collides with, or "". Errors are
// those of backend.Topics.AllTopics.
func (c *Collisions) Find(ctx context.Context, name string) (string, error) {
	if !topicname.CanCollide(name) {
		return "", nil
	}
	if c.names == nil {
		all, err := c.Topics.AllTopics(ctx)
		if err != nil {
			return "", err
		}
		c.names = map[string]string{}
		for i := range all {
			c.Add(all[i].Name)
		}
	}
	other := c.names[topicname.Key(name)]
	if other == name {
		return "", nil // the topic itself exists, which is not a collision
	}
	return other, nil
}

// Add makes later calls of Find consider a topic that has just been created.
func (c *Collisions) Add(name string) {
	if c.names != nil && topicname.CanCollide(name) {
		c.names[topicname.Key(name)] = name
	}
}
