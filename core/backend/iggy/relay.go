package iggy

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// contactVersion covers the stored contact and the relay's handshake. A standby ignores any other.
const contactVersion = 1

// contactHeader returns what precedes a holder's contact in the journal.
func contactHeader(holder uuid.UUID) []byte { return slices.Concat([]byte{contactVersion}, holder[:]) }

// publishContact tells the standbys where to relay connections. It retries until ctx ends.
func publishContact(ctx context.Context, e *environment, meta *metastore.Store) {
	change := journal.Change{Key: metastore.KeyRelay, Value: append(contactHeader(e.id), e.opts.relay.Contact()...)}
	retries := backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}
	_ = retries.Retry(ctx, func(error) bool { return true }, func() error { return meta.CommitInTime(ctx, change) })
}

// activeContact returns what the journal's holder has published, or nil. The value may be an earlier
// holder's, since a gateway without a relay leaves it alone.
func activeContact(f *journal.Follower) (contact []byte, known bool) {
	stored, at := f.Scan(metastore.KeyRelay)
	holder, _, _ := f.Holder()
	for _, value := range stored {
		if contact, ok := bytes.CutPrefix(value, contactHeader(holder)); ok {
			return contact, true
		}
	}
	return nil, !at.IsZero()
}
