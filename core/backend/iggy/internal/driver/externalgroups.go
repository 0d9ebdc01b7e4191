package driver

import "context"

// ExternalGroups is for a server that stores offsets for groups that something else coordinates.
// Such a group has an Iggy consumer group of its name on each topic. Neither method changes
// anything, and both fail rather than return a result that may be incomplete.
type ExternalGroups interface {
	// Groups returns the names of all consumer groups of a topic, including Iggy's own.
	Groups(ctx context.Context, t Topic) ([]string, error)
	// Offset returns the number that is stored for one of those groups. The server gives it no
	// meaning.
	Offset(ctx context.Context, t Topic, partition uint32, group string) (offset uint64, stored bool, err error)
}
