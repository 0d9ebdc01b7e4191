package cli

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// inputCheck examines each record that the "produce" command reads. It warns about fields that will
// be ignored or are probably mistakes, once for each kind of warning, and rejects records that
// cannot be written.
type inputCheck struct {
	topic     string
	retention func() retention // called only for a record with a timestamp

	mu     sync.Mutex
	out    io.Writer
	warned map[string]bool
}

// stop discards further warnings. The goroutine that reads the input cannot be interrupted, so it
// may still run after the command has returned.
func (c *inputCheck) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = io.Discard
}

// warn prints text after the record's position, unless a warning of that kind was already printed.
func (c *inputCheck) warn(r *inputRecord, kind, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.warned[kind] {
		c.warned[kind] = true
		fmt.Fprintf(c.out, "kafka-gateway: warning: %v %s (reported once)\n", r.location, Printable(text))
	}
}

func (c *inputCheck) check(r *inputRecord) error {
	if r.warning != "" {
		c.warn(r, r.warning, r.warning)
	}
	if r.Topic != "" && r.Topic != c.topic {
		c.warn(r, "topic", "names another topic, which is ignored: all records go to "+c.topic)
	}
	if r.Offset != unspecified {
		c.warn(r, "offset", "has an offset, which is ignored: the broker assigns offsets")
	}
	if r.LeaderEpoch != unspecified || r.ProducerID != unspecified || r.ProducerEpoch != unspecified {
		c.warn(r, "epoch", "has a leader epoch, a producer ID or a producer epoch, which is ignored: the broker assigns them")
	}
	if len(r.Headers) > maxInputHeaders {
		return errTooManyHeaders
	}
	return c.checkTimestamp(r)
}

func (c *inputCheck) checkTimestamp(r *inputRecord) error {
	ms := r.Timestamp.UnixMilli()
	switch {
	case r.Timestamp.IsZero():
		return nil
	case !time.Unix(0, r.Timestamp.UnixNano()).Equal(r.Timestamp): // franz-go uses UnixNano, which would overflow
		return fmt.Errorf("the timestamp %d is out of range; write milliseconds since 1970, not microseconds or nanoseconds", ms)
	case ms >= 1e8 && ms < 1e10: // read as seconds, these would be the years 1973 to 2286
		c.warn(r, "timestamp", fmt.Sprintf("has the timestamp %d, which looks like seconds; it is read as milliseconds, so it is in 1970", ms))
	}
	if text := c.retention().warning(r.Timestamp); text != "" {
		c.warn(r, "expired", text)
	}
	return nil
}
