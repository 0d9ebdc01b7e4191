package routed

import (
	"context"

	"github.com/iggykafka/gateway/internal/common/peer"
)

// Most kinds of entries are on every gateway. These methods travel for those that are not.

type entryChanges struct {
	Kind    string
	Changes map[string]optional[byte]
}

var (
	entries       = newMethod("Entries", reads, Store.Entries)
	changeEntries = newMethod("ChangeEntries", writes, func(s Store, ctx context.Context, r entryChanges) (peer.Empty, error) {
		changes := make(map[string][]byte, len(r.Changes))
		for name, value := range r.Changes {
			changes[name] = value.slice()
		}
		return peer.Empty{}, s.ChangeEntries(ctx, r.Kind, changes)
	})
)

func (b *Backend) serveEntries() {
	entries.serveAsController(b)
	changeEntries.serveAsController(b)
}

// Entries implements backend.Entries.
func (b *Backend) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	values, err := entries.onController(ctx, b, kind)
	if values == nil && err == nil {
		values = map[string][]byte{}
	}
	return values, err
}

// ChangeEntries implements backend.Entries.
func (b *Backend) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if err := b.Store.ChangeEntries(ctx, kind, changes); !refused(err) {
		return err
	}
	request := entryChanges{kind, make(map[string]optional[byte], len(changes))}
	for name, value := range changes {
		request.Changes[name] = optionalOf(value)
	}
	_, err := changeEntries.onController(ctx, b, request)
	return err
}
