package terminal

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// quietPeriod is how long an operation runs before its progress is shown.
	quietPeriod = time.Second
	redrawEvery = 200 * time.Millisecond
	eraseLine   = "\r\x1b[K"
)

// Progress is a status line with the elapsed time and a count of records.
type Progress struct {
	// Records counts the records processed so far. The line shows it unless it is zero.
	Records atomic.Int64

	out  io.Writer // nil if the output is not a terminal
	stop func()

	mu    sync.Mutex
	drawn bool
	note  string
}

// StartProgress shows the status of a long operation on w until Stop is called. It writes
// nothing unless w is a terminal.
func StartProgress(w io.Writer, activity string) *Progress {
	if !Is(w) {
		return &Progress{stop: func() {}}
	}
	return start(w, activity)
}

func start(w io.Writer, activity string) *Progress {
	began, drawing := time.Now(), tasks.New()
	p := &Progress{out: w, stop: drawing.Stop}
	drawing.Go(func(ctx context.Context) {
		for wait := quietPeriod; backoff.Sleep(ctx, wait) == nil; wait = redrawEvery {
			p.draw(activity, time.Since(began))
		}
	})
	return p
}

func (p *Progress) draw(activity string, elapsed time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.Records.Load(); n > 0 {
		activity += ", records: " + humanize.Comma(n)
	}
	activity += p.note
	fmt.Fprintf(p.out, "%s%c %s (%v)", eraseLine, `|/-\`[elapsed/redrawEvery%4], activity, elapsed.Truncate(time.Second))
	p.drawn = true
}

// Note shows a text after the activity.
func (p *Progress) Note(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.note = ": " + text
}

// erase removes the status line. The caller holds the lock.
func (p *Progress) erase() {
	if p.drawn {
		fmt.Fprint(p.out, eraseLine)
		p.drawn = false
	}
}

// Stop removes the status line. It may be called more than once.
func (p *Progress) Stop() {
	p.stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
}

// Above wraps w so that each write first erases the status line. The line is redrawn later, so the
// output appears above it.
func (p *Progress) Above(w io.Writer) io.Writer {
	if p.out == nil {
		return w
	}
	return above{p, w}
}

type above struct {
	p *Progress
	w io.Writer
}

func (a above) Write(text []byte) (int, error) {
	a.p.mu.Lock()
	defer a.p.mu.Unlock()
	a.p.erase()
	return a.w.Write(text)
}
