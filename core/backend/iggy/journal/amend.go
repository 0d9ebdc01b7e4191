package journal

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// Amend atomically applies the changes that decide returns, so they can depend on
// the current content. decide is called once, when every earlier commit is in View
// or never will be, and no commit comes between it and its changes. It must only
// read from View, and be quick, because all commits wait for it. It may return no
// changes. Errors are those of Commit; after one, decide may have been called.
func (j *Journal) Amend(ctx context.Context, decide func() []Change) error {
	return j.submit(ctx, nil, decide)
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
