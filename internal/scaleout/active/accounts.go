package active

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/google/uuid"

	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const charge peer.Method[partitionChange, bool] = "scaleout.Charge"

var errRequestEnded = errors.New("the forwarded request has ended")

// accountRef names the quota account of a forwarded request. Its zero value means that no quota applies.
type accountRef struct {
	Address string
	ID      uuid.UUID
}

type partitionChange struct {
	Account    uuid.UUID
	Partitions int
	Strict     bool
}

// accounts lets the controller charge a forwarded request to its client's quota, which is kept on the gateway that has
// forwarded the request. That gateway registers the request's account under a random ID, and sends the ID along. The
// controller's handler gets a remoteAccount, which calls back with that ID.
type accounts struct {
	peers *peer.Node

	mu     sync.Mutex // also held while an account is used, since its request may end at any time
	shared map[uuid.UUID]handler.Account
}

func newAccounts(peers *peer.Node) *accounts {
	a := &accounts{peers: peers, shared: map[uuid.UUID]handler.Account{}}
	charge.Handle(peers, a.charge)
	return a
}

// share makes an account, which may be nil, available until release is called.
func (a *accounts) share(account handler.Account) (ref accountRef, release func()) {
	if account == nil {
		return accountRef{}, func() {}
	}
	ref = accountRef{a.peers.Address(), uuid.New()}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shared[ref.ID] = account
	return ref, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.shared, ref.ID)
	}
}

func (a *accounts) charge(_ context.Context, c partitionChange) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	account := a.shared[c.Account]
	if account == nil {
		return false, errRequestEnded
	}
	return account.Change(c.Partitions, c.Strict), nil
}

// open returns the account for the handler of the request that ctx belongs to, or nil.
func (r accountRef) open(ctx context.Context, peers *peer.Node) handler.Account {
	if r.Address == "" {
		return nil
	}
	return remoteAccount(func(partitions int, strict bool) bool {
		ok, _ := charge.Call(ctx, peers, r.Address, partitionChange{r.ID, partitions, strict})
		return ok || !strict // if the call fails, only a strict request is refused, because its client can retry
	})
}

// remoteAccount is a handler.Account on another gateway.
type remoteAccount func(partitions int, strict bool) bool

func (a remoteAccount) Change(partitions int, strict bool) bool { return a(partitions, strict) }

// MaxBytes has no limit, because no forwarded request fetches records.
func (remoteAccount) MaxBytes() int { return math.MaxInt }

// InStore returns nil, because the account charges no time.
func (remoteAccount) InStore() *time.Duration { return nil }
