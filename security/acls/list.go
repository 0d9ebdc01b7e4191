package acls

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
)

// Config configures a List.
type Config struct {
	// AllowIfNone allows access to resources that no ACL matches.
	AllowIfNone bool
	// Max is the maximum number of ACLs.
	Max int
}

// List holds the gateway's ACLs, and implements security.Authorizer and
// security.ACLs. It is safe for concurrent use. It denies everything until it
// is loaded, and while it cannot load a change that was made through another
// gateway.
type List struct {
	config  Config
	entries backend.Entries // the backend's key-value store for metadata; each ACL is one entry

	// index serves authorization checks. It is nil until the list is loaded.
	index atomic.Pointer[index]

	// reloader reloads the list when the stored ACLs may differ from it: after a change through
	// another gateway, or a write whose outcome is unknown. Its lock is held for the whole of a
	// change, including the write to the backend.
	reloader *entrysync.Reader
	mu       sync.RWMutex
	// acls is changed with both mu and the reloader's lock held. Reading it takes either.
	acls map[security.ACL]struct{}
}

// New returns a list that is not loaded yet.
func New(entries backend.Entries, config Config) *List {
	l := &List{config: config, entries: entries, acls: map[security.ACL]struct{}{}}
	l.reloader = entrysync.New(entries, kind, l.load)
	return l
}

// Close stops any background reload, such as the one that follows a write
// whose outcome is unknown.
func (l *List) Close() { l.reloader.Close() }

// Load reads the stored ACLs. An unreadable ACL is an error, because it might
// be a deny rule.
func (l *List) Load(ctx context.Context) error { return l.reloader.Load(ctx) }

func (l *List) load(ctx context.Context) error {
	stored, err := l.entries.Entries(ctx, kind) // kind selects the entries that hold ACLs
	if err != nil {
		return fmt.Errorf("read the ACLs: %w", err)
	}
	acls := make(map[security.ACL]struct{}, len(stored))
	for name, value := range stored {
		acl, err := decode(name, value)
		if err != nil {
			return err
		}
		acls[acl] = struct{}{}
	}
	l.publish(acls)
	return nil
}

// publish replaces the ACLs in memory, and rebuilds the index that authorization checks use.
func (l *List) publish(acls map[security.ACL]struct{}) {
	l.mu.Lock()
	l.acls = acls
	l.mu.Unlock()
	l.index.Store(newIndex(slices.Collect(maps.Keys(acls))))
}

// Len returns how many ACLs there are.
func (l *List) Len() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.acls)
}

// current waits for any reload in progress. It returns the index, or nil if everything must be
// denied.
func (l *List) current(ctx context.Context) *index {
	if l.reloader.Await(ctx) != nil || ctx.Err() != nil {
		return nil
	}
	return l.index.Load()
}

// Authorize implements security.Authorizer.
func (l *List) Authorize(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	ix := l.current(ctx)
	if ix == nil {
		return false
	}
	c := client{principal: who.Principal, host: who.Host}
	return ix.authorize(&c, op, on, l.config.AllowIfNone)
}

// AuthorizeAny implements security.Authorizer.
func (l *List) AuthorizeAny(ctx context.Context, who security.Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	ix := l.current(ctx)
	if ix == nil {
		return false
	}
	c := client{principal: who.Principal, host: who.Host}
	return ix.authorizeAny(&c, op, on, l.config.AllowIfNone)
}

// DescribeACLs implements security.ACLs.
func (l *List) DescribeACLs(ctx context.Context, filter security.ACLFilter) ([]security.ACL, error) {
	if err := l.reloader.Await(ctx); err != nil {
		return nil, err
	}
	return l.matching(filter), ctx.Err()
}

// matching returns the ACLs that match a filter, sorted.
func (l *List) matching(filter security.ACLFilter) []security.ACL {
	var matched []security.ACL
	l.mu.RLock()
	for acl := range l.acls {
		if Matches(filter, acl) {
			matched = append(matched, acl)
		}
	}
	l.mu.RUnlock()
	slices.SortFunc(matched, Compare)
	return matched
}

// CreateACLs implements security.ACLs. If the new ACLs would exceed the limit,
// none of them is created.
func (l *List) CreateACLs(ctx context.Context, acls []security.ACL) []error {
	// Lock brings l.acls up to date, and keeps reloads from changing it until Unlock.
	if err := l.reloader.Lock(ctx); err != nil {
		return slices.Repeat([]error{err}, len(acls))
	}
	defer l.reloader.Unlock()
	errs := make([]error, len(acls))
	added := map[security.ACL]struct{}{}
	for i, acl := range acls {
		if errs[i] = check(acl); errs[i] != nil {
			continue
		}
		if _, exists := l.acls[acl]; !exists {
			added[acl] = struct{}{}
		}
	}
	var err error
	if n := len(l.acls) + len(added); len(added) > 0 && n > l.config.Max {
		err = security.Refuse(kerr.PolicyViolation, "The request would raise the number of ACLs to %d; authorization.max_acls is %d.", n, l.config.Max)
	} else {
		err = l.change(ctx, added, false) // false: add them
	}
	if err != nil {
		for i, acl := range acls {
			if _, failed := added[acl]; failed {
				errs[i] = err
			}
		}
	}
	return errs
}

// DeleteACLs implements security.ACLs. All filters are matched against the list
// as it was before the call. If the backend fails, every filter that matched
// something fails. A retry of such a filter matches the ACLs that were not
// deleted.
func (l *List) DeleteACLs(ctx context.Context, filters []security.ACLFilter) []security.DeletedACLs {
	if err := l.reloader.Lock(ctx); err != nil {
		return slices.Repeat([]security.DeletedACLs{{Err: err}}, len(filters))
	}
	defer l.reloader.Unlock()
	results := make([]security.DeletedACLs, len(filters))
	removed := map[security.ACL]struct{}{}
	for i, filter := range filters {
		if results[i].Err = cmp.Or(filter.Validate(), ctx.Err()); results[i].Err != nil {
			continue
		}
		results[i].ACLs = l.matching(filter)
		for _, acl := range results[i].ACLs {
			removed[acl] = struct{}{}
		}
	}
	if err := l.change(ctx, removed, true); err != nil { // true: remove them
		for i := range results {
			if len(results[i].ACLs) > 0 {
				results[i] = security.DeletedACLs{Err: err}
			}
		}
	}
	return results
}

// change stores added or removed ACLs, and then puts them into effect. It
// writes them in chunks of the largest size that the backend accepts. After an
// error, the chunks already stored are in effect. A chunk with an unknown
// outcome takes effect once a reload shows that it was stored. The caller holds
// the lock of l.reloader.
func (l *List) change(ctx context.Context, acls map[security.ACL]struct{}, remove bool) error {
	if len(acls) == 0 {
		return nil
	}
	var stored []security.ACL
	err := l.store(ctx, acls, remove, func(acl security.ACL) { stored = append(stored, acl) })
	l.apply(stored, remove)
	// If the outcome of the write is unknown, this starts a reload.
	l.reloader.Ended(err)
	return err
}

// apply puts a stored change into effect.
func (l *List) apply(acls []security.ACL, remove bool) {
	l.mu.Lock()
	for _, acl := range acls {
		if remove {
			delete(l.acls, acl)
		} else {
			l.acls[acl] = struct{}{}
		}
	}
	l.mu.Unlock()
	if ix := l.index.Load(); ix != nil {
		ix.change(acls, remove)
	} else {
		l.publish(l.acls)
	}
}

// store writes the changes in chunks of at most backend.MaxEntries bytes, and calls onStored for
// each ACL that is stored.
func (l *List) store(ctx context.Context, acls map[security.ACL]struct{}, remove bool, onStored func(security.ACL)) error {
	chunk, size := map[string][]byte{}, 0
	var inChunk []security.ACL
	flush := func() error {
		if err := l.entries.ChangeEntries(ctx, kind, chunk); err != nil {
			return err
		}
		for _, acl := range inChunk {
			onStored(acl)
		}
		clear(chunk)
		inChunk, size = inChunk[:0], 0
		return nil
	}
	for acl := range acls {
		name, value := encode(acl)
		// A nil value deletes the entry.
		if remove {
			value = nil
		}
		if size += len(name) + len(value); size > backend.MaxEntries {
			if err := flush(); err != nil {
				return err
			}
			size = len(name) + len(value)
		}
		chunk[name], inChunk = value, append(inChunk, acl)
	}
	return flush()
}
