// Package backup is the client side of "storage backup". It asks a running gateway for an archive, checks the
// archive as it arrives, and stores it. It also reads archives for "storage restore".
package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"syscall"

	"github.com/iggykafka/gateway/internal/storage/archive"
)

// copyInstead is the advice where no gateway serves backups.
const copyInstead = "copy the whole directory while the gateway is stopped, or take a snapshot of its volume"

// Request is a backup that is to be taken.
type Request struct {
	// Dir is the running gateway's storage.dir.
	Dir string
	// Progress is told how many bytes have been written, and about how many there are.
	Progress func(written, total int64)
	// Stall, unless nil, is told what the backup waits for.
	Stall *StallNotice
}

// ToStream writes the archive to a stream, such as standard output. If the stream is a regular file, it syncs it.
func (r Request) ToStream(ctx context.Context, to io.Writer) (none archive.Manifest, _ error) {
	r.Stall.await(forStore)
	conn, err := r.dial()
	if err != nil {
		return none, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	manifest, err := download(conn, newOutput(ctx, r, to))
	switch {
	case err == nil:
		return manifest, nil
	case ctx.Err() != nil:
		err = errInterrupted
	case errors.Is(err, archive.ErrTruncated), errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, new(*net.OpError)):
		err = errors.New("the gateway has stopped, or has given the backup up; see its log")
	}
	return none, fmt.Errorf("the backup has failed: %w", err)
}

func (r Request) dial() (net.Conn, error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("a running gateway cannot be backed up on Windows: " + copyInstead)
	}
	socket := archive.SocketPath(r.Dir)
	conn, err := net.Dial("unix", socket)
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("only its owner and root can back up the store in %s: use sudo", r.Dir)
	case errors.Is(err, syscall.EINVAL):
		return nil, fmt.Errorf("%s is too long for a socket: give the gateway and this command a shorter storage.dir, such as a symbolic link; or %s", socket, copyInstead)
	}
	return nil, fmt.Errorf("no gateway serves backups of %s (%w)\nstart the gateway, or %s\n"+
		"if the gateway is running and ready, its log says why it has no socket, unless its release has no backups", r.Dir, err, copyInstead)
}

func download(conn net.Conn, to *output) (none archive.Manifest, _ error) {
	request := &http.Request{Method: http.MethodPost, URL: &url.URL{Host: "localhost", Path: archive.Route}, Close: true}
	if err := request.Write(conn); err != nil {
		return none, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		return none, err
	}
	manifest, err := copyArchive(response.Body, to)
	if reason := response.Trailer.Get(archive.ErrorTrailer); reason != "" {
		return none, errors.New(reason)
	}
	return manifest, err
}

// copyArchive checks what it copies, as a restore does.
func copyArchive(from io.Reader, to *output) (none archive.Manifest, _ error) {
	r, err := archive.NewReader(io.TeeReader(from, to))
	if err != nil {
		return none, err
	}
	if err := to.expect(r.Manifest.Size); err != nil {
		return none, err
	}
	if err := r.CopyTo(to); err != nil {
		return none, err
	}
	return r.Manifest, to.sync()
}
