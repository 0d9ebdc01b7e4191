package share

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// originalTimeout is how long a dead letter waits for a record that cannot be read.
	originalTimeout = 30 * time.Second
	// maxLetterWrites limits the concurrent writes of dead letters, to bound their memory. A write that takes longer
	// than slowLetterWrite gives its permit back, so that it cannot hold up the other partitions.
	maxLetterWrites, slowLetterWrite = 16, 250 * time.Millisecond
)

// deadLetters moves the records that have failed to their groups' dead-letter topics (KIP-1191).
// A record is done only after its dead letter is stored, so a crash or a change of leader may
// repeat one but loses none. Each share partition that has dead letters has its own goroutine.
type deadLetters struct {
	writer      letterWriter
	config      func(group string) Config
	saver       *saver
	leadership  *leadership
	losses      *losses
	log         *zap.Logger
	refusals    rate.Sometimes
	failures    rate.Sometimes
	readTimeout time.Duration
	permits     chan struct{}
	workers     *tasks.Group

	mu sync.Mutex
	// active has the partitions that have a goroutine.
	active map[*partition]bool
}

func newDeadLetters(d Deps, saver *saver, leadership *leadership, losses *losses, workers *tasks.Group) *deadLetters {
	return &deadLetters{
		writer: letterWriter{d.Store, d.Filters, losses, d.Log}, config: d.Config, saver: saver, leadership: leadership, losses: losses, log: d.Log,
		readTimeout: originalTimeout,
		refusals:    rate.Sometimes{Interval: time.Minute}, failures: rate.Sometimes{Interval: time.Minute},
		permits: make(chan struct{}, maxLetterWrites), workers: workers, active: map[*partition]bool{},
	}
}

func lettersOf(p *partition) (letters []window.DeadLetter) {
	if !p.closed.Load() {
		p.with(func(w *window.Window) { letters = w.DeadLetters() })
	}
	return letters
}

// notice starts the work for a partition if it has dead letters.
func (d *deadLetters) notice(p *partition) {
	if len(lettersOf(p)) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.active[p] {
		d.active[p] = d.workers.Go(func(ctx context.Context) { d.work(ctx, p) })
	}
}

// work makes one attempt for a partition, and starts another if it has more dead letters.
func (d *deadLetters) work(ctx context.Context, p *partition) {
	d.permits <- struct{}{}
	release := sync.OnceFunc(func() { <-d.permits })
	slow := time.AfterFunc(slowLetterWrite, release)
	progressed := ctx.Err() == nil && d.move(ctx, p)
	slow.Stop()
	release()
	if !progressed {
		_ = backoff.Sleep(ctx, retryPause)
	}
	d.mu.Lock()
	delete(d.active, p)
	d.mu.Unlock()
	d.notice(p)
}

// move writes some of a partition's dead letters, and reports whether it finished any.
func (d *deadLetters) move(ctx context.Context, p *partition) bool {
	letters := lettersOf(p)
	if len(letters) == 0 {
		return true
	}
	if !d.leadership.serves(p.Partition) {
		return false
	}
	cfg := d.config(p.group)
	overdue := !p.lettersFailing.IsZero() && time.Since(p.lettersFailing) >= d.readTimeout
	last, err := d.writer.write(ctx, p.key, cfg, letters, overdue)
	fields := []zap.Field{zap.String("group", p.group), zap.String("dead_letter_topic", cfg.DeadLetterTopic), zap.Error(err)}
	refused := errors.Is(err, errRefused)
	switch {
	case refused:
		// As in Kafka, a wrong configuration does not stop the group. The records stay in their topic.
		d.refusals.Do(func() { d.log.Warn("failed records of a share group are archived without a dead letter", fields...) })
		last = letters[len(letters)-1].Last
	case err != nil:
		if ctx.Err() == nil {
			d.failures.Do(func() { d.log.Warn("cannot write to a dead-letter topic; retrying", fields...) })
		}
		if p.lettersFailing.IsZero() {
			p.lettersFailing = time.Now()
		}
		return false
	}
	p.lettersFailing = time.Time{}
	p.change(func(w *window.Window) bool {
		for _, l := range letters {
			finished := window.Range{First: l.First, Last: min(l.Last, last)}
			w.DeadLettered(finished)
			switch {
			case refused && l.Rejected:
				d.losses.dropRejected(p.key, finished)
			case refused:
				d.losses.drop(p.key, finished)
			case !l.Rejected:
				d.losses.deadLetter(finished)
			}
		}
		d.saver.save(p.key)
		return true
	})
	return true
}
