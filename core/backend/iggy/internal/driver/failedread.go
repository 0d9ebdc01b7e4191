package driver

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// ErrFailedRead means that a log has messages that the server does not return at the moment,
// as after an I/O error or a wrong checksum. It comes with backend.ErrUnavailable. Unlike
// with Unreadable, the messages may have been acknowledged, so a reader must wait for them.
var ErrFailedRead = fmt.Errorf("%w by the Iggy server", backend.ErrUnreadable)

// FailedRead returns ErrFailedRead for a partition.
func FailedRead(t Topic, partition uint32) error {
	return fmt.Errorf("%w: %w: partition %d of topic %s in stream %s", backend.ErrUnavailable, ErrFailedRead, partition, t.Name, t.Stream)
}
