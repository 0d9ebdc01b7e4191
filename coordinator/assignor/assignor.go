package assignor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"
)

// Assignor computes target assignments. It is called for many groups concurrently.
type Assignor interface {
	// Name is the name that clients request in group.remote.assignor.
	Name() string
	// Assign changes the Owners of the group's topics, and nothing else. The group is
	// locked meanwhile, so Assign must not block. It must not keep g.
	Assign(g Group) error
}

// Unassigned is the owner of a partition that no member consumes.
const Unassigned = -1

// Group is the input and the output of an assignor.
type Group struct {
	ID      string
	Members []Member // sorted by ID
	Topics  []Topic  // sorted by name; each has at least one subscriber
}

// Member is a member of the group.
type Member struct {
	ID         string
	InstanceID string // "" for a dynamic member
	RackID     string
	// Topics holds the indexes in Group.Topics of the subscribed topics, in ascending
	// order. Members with the same subscription may share the slice.
	Topics []int
}

// Subscribes reports whether the member subscribes to the topic at an index of Group.Topics.
func (m *Member) Subscribes(topic int) bool {
	_, ok := slices.BinarySearch(m.Topics, topic)
	return ok
}

// Topic is a topic with its assignment.
type Topic struct {
	Name string
	ID   uuid.UUID
	// Owners holds, for each partition, the index in Group.Members of a subscriber, or
	// Unassigned. It starts as the previous target assignment.
	Owners []int
}

// Run calls an assignor and checks its result. A panic becomes an error.
func Run(a Assignor, g Group) (err error) {
	if a == nil {
		return errors.New("no such assignor")
	}
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	// The assignor gets a copy of the topic list, so that a resized Owners slice can be detected.
	topics := slices.Clone(g.Topics)
	if err := a.Assign(Group{ID: g.ID, Members: g.Members, Topics: topics}); err != nil {
		return err
	}
	for i, t := range g.Topics {
		if n := len(topics[i].Owners); n != len(t.Owners) {
			return fmt.Errorf("topic %s has %d partitions, not %d", t.Name, len(t.Owners), n)
		}
		copy(t.Owners, topics[i].Owners)
		for p, owner := range t.Owners {
			if owner != Unassigned && (owner < 0 || owner >= len(g.Members) || !g.Members[owner].Subscribes(i)) {
				return fmt.Errorf("partition %s-%d is assigned to index %d, which is not a subscriber", t.Name, p, owner)
			}
		}
	}
	return nil
}
