package journal

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// Amend atomically applies the changes that decide returns, so they can depend on
// the current content. decide is called once, when every earlier commit is in View
// or never will be, and no commit comes between it and its changes. It must only
// read from View, and be quick, because all commits wait for it. It may return no
// changes. Errors are those of Commit; after one, decide may have been called.
func (j *Journal) Amend(ctx context.Context, decide func() []Change) error {
	return j.submit(ctx, &commit{decide: decide}, nil)
}

// AmendFor is a cheaper Amend. An Amend is sent alone, whereas calls of AmendFor for different writers can
// share a send with each other and with commits. In return, decide is only sure to see every earlier Amend,
// and every earlier call for the same writer. Its changes must not depend on anything else that is in
// flight, and must take at most size bytes.
func (j *Journal) AmendFor(ctx context.Context, writer uuid.UUID, size int, decide func() []Change) error {
	return j.submit(ctx, &commit{decide: decide, writer: writer, size: size}, nil)
}

// alone reports whether a commit is an Amend, which depends on all of the stored content.
func (c *commit) alone() bool { return c.decide != nil && c.writer == uuid.Nil }

// decideAll calls the decide functions of the commits in one send, and returns the commits that have anything
// to write. An amendment was decided without the send's other commits, so it has to precede them in the log.
func decideAll(group []*commit) []*commit {
	var amendments, others []*commit
	for _, c := range group {
		if c.decide == nil {
			others = append(others, c)
		} else if c.decided() {
			amendments = append(amendments, c)
		}
	}
	return append(amendments, others...)
}

// decided calls decide and reports whether there is anything to write. If not,
// it completes the commit.
func (c *commit) decided() bool {
	changes := c.decide()
	size, err := sizeOf(changes)
	if err != nil || len(changes) == 0 {
		c.answer(err)
		return false
	}
	c.rec.changes = appendChanges(make([]byte, 0, size), changes)
	return true
}

// sizeOf returns an upper bound on the encoded size, or backend.ErrTooLarge.
func sizeOf(changes []Change) (size int, err error) {
	for _, c := range changes {
		size += changeSize(c)
	}
	if size > MaxCommit {
		return 0, fmt.Errorf("%w: a commit of %d bytes, limit %d", backend.ErrTooLarge, size, MaxCommit)
	}
	return size, nil
}

// CheckSize returns backend.ErrTooLarge if changes do not fit into one commit.
func CheckSize(changes []Change) error {
	_, err := sizeOf(changes)
	return err
}
