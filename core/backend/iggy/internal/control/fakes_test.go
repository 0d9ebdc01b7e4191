package control_test

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/notify"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errDeposed = fmt.Errorf("%w: the journal has another owner", backend.ErrUnavailable)

// fakeJournal is the journal of one holder.
type fakeJournal struct {
	id   uuid.UUID
	lost chan struct{}
	// deposed fails writes, and expired fails Current too.
	deposed, expired atomic.Bool
	// unknown makes every other write report an unknown outcome. Half of those are stored.
	unknown atomic.Bool
	writes  atomic.Int64
	// sending is called once, between the decision of the next write and its effect.
	sending atomic.Pointer[func()]

	turn    sync.Mutex
	builder *protocol.Builder
	watcher func([]journal.Change)
	content atomic.Pointer[protocol.Content]
}

func newFakeJournal(from journal.View) *fakeJournal {
	j := &fakeJournal{id: uuid.New(), lost: make(chan struct{}), builder: protocol.NewBuilder()}
	for key, value := range from.Scan("") {
		j.builder.Apply([]protocol.Change{{Key: key, Value: value}})
	}
	j.content.Store(j.builder.Content())
	return j
}

func (j *fakeJournal) Get(key string) ([]byte, bool)           { return j.content.Load().Get(key) }
func (j *fakeJournal) Scan(p string) iter.Seq2[string, []byte] { return j.content.Load().Scan(p) }
func (j *fakeJournal) Size() int64                             { return j.content.Load().Size() }
func (j *fakeJournal) Holder() uuid.UUID                       { return j.id }
func (j *fakeJournal) Lost() <-chan struct{}                   { return j.lost }
func (j *fakeJournal) Close() error                            { return nil }

func (j *fakeJournal) Current(context.Context) error {
	if j.expired.Load() {
		return errDeposed
	}
	return nil
}

// depose ends the holder's writes, and returns what they came to.
func (j *fakeJournal) depose() journal.View {
	j.turn.Lock()
	defer j.turn.Unlock()
	j.deposed.Store(true)
	return j.content.Load()
}

func (j *fakeJournal) Watch(watcher func([]journal.Change)) {
	j.turn.Lock()
	defer j.turn.Unlock()
	if j.watcher = watcher; watcher != nil {
		var all []journal.Change
		for key, value := range j.Scan("") {
			all = append(all, journal.Change{Key: key, Value: value})
		}
		watcher(all)
	}
}

func (j *fakeJournal) Commit(ctx context.Context, changes []journal.Change) error {
	return j.Amend(ctx, func() []journal.Change { return changes })
}

func (j *fakeJournal) Amend(ctx context.Context, decide func() []journal.Change) (err error) {
	j.turn.Lock()
	defer j.turn.Unlock()
	if err := j.Current(ctx); err != nil {
		return err
	}
	changes := decide()
	if len(changes) == 0 {
		return nil
	}
	if j.deposed.Load() {
		return errDeposed
	}
	if sending := j.sending.Swap(nil); sending != nil {
		j.turn.Unlock()
		(*sending)()
		j.turn.Lock()
	}
	if n := j.writes.Add(1); j.unknown.Load() && n%2 == 0 {
		if err = backend.ErrOutcomeUnknown; n%4 == 0 {
			return err
		}
	}
	for _, c := range changes {
		j.builder.Apply([]protocol.Change{protocol.NewChange(c)})
	}
	j.content.Store(j.builder.Content())
	if j.watcher != nil {
		j.watcher(changes)
	}
	return err
}

// fakeFollower shows the holder that a test sets.
type fakeFollower struct {
	cutOff   atomic.Bool
	replaced notify.Signal
	mu       sync.Mutex
	id       uuid.UUID
	address  string
}

func (f *fakeFollower) show(id uuid.UUID, address string) {
	defer f.replaced.Notify()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.id, f.address = id, address
}

func (f *fakeFollower) Holder() (uuid.UUID, string, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.id, f.address, f.replaced.Next()
}

func (f *fakeFollower) Owner(time.Duration) (journal.Lease, bool) {
	return journal.Lease{}, !f.cutOff.Load()
}

func (f *fakeFollower) Scan(prefix string) (iter.Seq2[string, []byte], time.Time) {
	return new(journal.Follower).Scan(prefix)
}

// fault handles a call in place of the controller. deliver passes it on, at any later time too.
type fault func(ctx context.Context, method string, deliver func(context.Context) error) error

// link is the network between the members and a controller.
type link struct {
	node  *peer.Node
	to    string
	fault atomic.Pointer[fault]
}

func (l *link) set(f fault) { l.fault.Store(&f) }

func healthy(ctx context.Context, _ string, deliver func(context.Context) error) error {
	return deliver(ctx)
}

func newLink(t *testing.T, to string) *link {
	l := &link{node: peertest.Start(t), to: to}
	l.set(healthy)
	relay(l, protocol.Join)
	relay(l, protocol.Commit)
	relay(l, protocol.Announce)
	relay(l, protocol.Leave)
	relay(l, protocol.Released)
	relay(l, protocol.RaiseEpoch)
	relay(l, protocol.Pin)
	relay(l, protocol.Renew)
	relay(l, protocol.Sync)
	relay(l, protocol.Snapshot)
	relay(l, protocol.Fetch)
	relay(l, protocol.Quit)
	return l
}

func relay[Request, Response any](l *link, method peer.Method[Request, Response]) {
	method.Handle(l.node, func(ctx context.Context, request Request) (response Response, err error) {
		responses := make(chan Response, 1)
		err = (*l.fault.Load())(ctx, string(method), func(ctx context.Context) error {
			response, err := method.Call(ctx, l.node, l.to, request)
			responses <- response
			return err
		})
		if err == nil {
			response = <-responses
		}
		return response, err
	})
}

// delay makes the next call of a method fail without a response, and hands it to the test.
func delay[Request, Response any](l *link, method peer.Method[Request, Response]) <-chan func(context.Context) error {
	delayed := make(chan func(context.Context) error, 1)
	var taken atomic.Bool
	l.set(func(ctx context.Context, name string, deliver func(context.Context) error) error {
		if name != string(method) || taken.Swap(true) {
			return deliver(ctx)
		}
		delayed <- deliver
		return peer.ErrNoResponse
	})
	return delayed
}

// drop makes all calls of a method fail.
func drop[Request, Response any](l *link, method peer.Method[Request, Response]) {
	l.set(func(ctx context.Context, name string, deliver func(context.Context) error) error {
		if name == string(method) {
			return peer.ErrNotSent
		}
		return deliver(ctx)
	})
}
