package routed

import "context"

// entries travels for the kinds that only the controller has.
//
// ChangeEntries is not routed. The store sends a member's changes itself, in a way that lets the
// controller refuse those of a gateway whose lease has ended.
var entries = newMethod("Entries", controllerRead, Store.Entries)

// Entries implements backend.Entries.
func (b *Backend) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	values, err := entries.onController(ctx, b, kind)
	if values == nil && err == nil {
		values = map[string][]byte{}
	}
	return values, err
}
