package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/tasks"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

const (
	// stallTimeout is how long a backup may make no progress.
	stallTimeout = 5 * time.Minute
	// reasonTimeout is how long the client of an aborted backup has to read the rest of the response, which ends with
	// the reason.
	reasonTimeout = 5 * time.Second
)

var (
	errStalled = fmt.Errorf("it has made no progress for %v", stallTimeout)
	errRunning = fmt.Errorf("another backup is running; if it was interrupted, it ends after %.0f minutes without progress", stallTimeout.Minutes())
	errClosing = errors.New("the gateway is stopping, or is reopening its store")
)

// server serves backups, one at a time.
type server struct {
	source  *Source
	running sync.Mutex // held during a backup
}

// Serve offers backups on the store's socket until the tasks stop. The admin listener would not do, because
// it can be open to the network. A store works without the socket.
func Serve(source *Source, background *tasks.Group) {
	dir := source.Dir
	path := archive.SocketPath(dir.Path)
	listener, err := dir.Listen(path)
	if err != nil {
		dir.Log.Info("storage backup is not available, because its socket cannot be created; "+
			"that needs Linux or macOS, a path below 100 bytes, and a volume that allows sockets", zap.String("path", path), storeerr.Field(err))
		return
	}
	background.Go(func() {
		s := &server{source: source}
		s.run(background.Context(), listener)
		_ = dir.RemoveSocket(path) // or else the next start does
	})
}

// run returns when ctx has ended, and no backup uses the store any more.
func (s *server) run(ctx context.Context, listener net.Listener) {
	requests, cancel := context.WithCancelCause(context.Background())
	routes := http.NewServeMux()
	routes.HandleFunc("POST "+archive.Route, s.backUp)
	web := &http.Server{
		Handler: routes, ReadHeaderTimeout: stallTimeout, ErrorLog: zap.NewStdLog(s.source.Dir.Log),
		BaseContext: func(net.Listener) context.Context { return requests },
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = web.Serve(listener) }) // Serve itself retries temporary errors
	<-ctx.Done()
	cancel(errClosing)
	_ = web.Close() // interrupts a blocked write
	serving.Wait()
	s.running.Lock() // never unlocked, so that a late request does not reach the closed store
}

// backUp streams an archive. The status is sent before the outcome is known, so an error goes into an HTTP trailer.
func (s *server) backUp(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Trailer", archive.ErrorTrailer)
	w.WriteHeader(http.StatusOK)
	began := time.Now()
	if err := s.send(r.Context(), w); err != nil {
		s.source.Dir.Log.Warn("backup failed", storeerr.Field(err))
		w.Header().Set(archive.ErrorTrailer, err.Error())
		return
	}
	s.source.Dir.Log.Info("backup sent", zap.Duration("took", time.Since(began)))
}

func (s *server) send(ctx context.Context, w http.ResponseWriter) error {
	if !s.running.TryLock() {
		return errRunning
	}
	defer s.running.Unlock()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stop := context.AfterFunc(ctx, func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(reasonTimeout)) })
	defer stop()
	stall := time.AfterFunc(stallTimeout, func() { abort(errStalled) })
	defer stall.Stop()

	err := s.source.Write(ctx, abort, watchedWriter{ctx, w, stall})
	if errors.Is(err, context.Canceled) {
		return errors.New("the command has disconnected")
	}
	return err
}

// watchedWriter restarts a timer with each write, and fails once its context has ended.
type watchedWriter struct {
	ctx   context.Context
	to    io.Writer
	stall *time.Timer
}

func (w watchedWriter) Write(b []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	w.stall.Reset(stallTimeout)
	return w.to.Write(b)
}
