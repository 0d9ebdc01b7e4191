package member

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const accessInterval = entrysync.MaxStale / 40

var errAccessOutdated = errors.New("its ACLs or users may be outdated, and it cannot reach the controller")

// fakeSecret is stored among the credentials even if there are no users. It decides no access.
var fakeSecret = metastore.EntryPrefix(format.KindSCRAM) + format.SCRAMSecret

// accessWatch ends the lease of a member that may have missed a change of the ACLs or users for
// entrysync.MaxStale. Its clients then reconnect to other gateways. A denial would be fatal to them.
//
// A renewal proves that the cache is current. While there is no controller, so does the journal
// in Iggy, and the member keeps serving.
type accessWatch struct {
	lease    *lease
	cache    journal.View
	follower Follower

	current time.Time // the cache had all changes until then
}

// run also notices the end of a granted lease while nobody asks for it.
func (w *accessWatch) run(ctx context.Context) {
	tasks.Every(ctx, min(accessInterval, w.lease.duration/40), func() bool {
		if w.lease.promoted() {
			return false
		}
		if w.outdated() {
			w.lease.end(errAccessOutdated)
		}
		return w.lease.check() == nil
	})
}

func (w *accessWatch) outdated() bool {
	w.advance(w.lease.Granted())
	if time.Since(w.current) < entrysync.MaxStale/4 {
		return false
	}
	used, same, read := false, true, time.Now()
	for _, kind := range []string{format.KindACL, format.KindSCRAM} {
		prefix := metastore.EntryPrefix(kind)
		pairs, at := w.follower.Scan(prefix)
		stored, cached := maps.Collect(pairs), maps.Collect(w.cache.Scan(prefix))
		delete(stored, fakeSecret)
		delete(cached, fakeSecret)
		used, same = used || len(stored)+len(cached) > 0, same && maps.EqualFunc(stored, cached, bytes.Equal)
		if at.Before(read) {
			read = at
		}
	}
	if same {
		w.advance(read)
	}
	return used && time.Since(w.current) >= entrysync.MaxStale-accessInterval
}

func (w *accessWatch) advance(to time.Time) {
	if to.After(w.current) {
		w.current = to
	}
}
