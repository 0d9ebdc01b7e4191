package filerange

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// Supported reports whether this system can send ranges of files.
const Supported = true

// New returns a range of the file that fd refers to. Close calls closed, with the [ErrFile]
// that Send has returned, if any.
func New(fd uintptr, pos int64, size int, closed func(failure error)) (*Range, error) {
	own, err := unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("duplicate file descriptor: %w", err)
	}
	return &Range{fd: own, pos: pos, size: size, closed: closed}, nil
}

func (r *Range) closeFile() { _ = unix.Close(r.fd) } // nothing was written through it

// Send sends the unsent bytes to a socket, and returns how many it has sent. After the socket's
// deadline has passed, it can be called again.
func (r *Range) Send(socket syscall.RawConn) (n int, err error) {
	before := r.sent
	waitErr := socket.Write(func(fd uintptr) (done bool) {
		for r.sent < r.size && err == nil {
			pos := r.pos + int64(r.sent)
			more, errno := unix.Sendfile(int(fd), r.fd, &pos, r.size-r.sent) // #nosec G115 -- a descriptor
			switch {
			case errno == unix.EAGAIN:
				return false
			case errno == unix.EINTR:
			case errno != nil:
				err = r.classify(errno)
			case more == 0:
				err = r.classify(io.ErrUnexpectedEOF)
			default:
				r.sent += more
			}
		}
		return true
	})
	return r.sent - before, errors.Join(err, waitErr)
}

// classify marks the errors that a broken connection does not cause.
func (r *Range) classify(err error) error {
	switch err {
	case unix.EPIPE, unix.ECONNRESET, unix.ECONNABORTED, unix.ETIMEDOUT, unix.ENOTCONN,
		unix.EHOSTUNREACH, unix.EHOSTDOWN, unix.ENETUNREACH, unix.ENETDOWN, unix.ECONNREFUSED:
		return err
	}
	r.failure = fmt.Errorf("%w: %w", ErrFile, err)
	return r.failure
}
