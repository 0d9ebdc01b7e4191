package routed

import "context"

// entries is sent to the controller only for the kinds of entries that other gateways do not have.
//
// ChangeEntries is not routed here. The store itself sends changes to the controller, in a way that lets the controller
// refuse them if the sender's lease has ended.
var entries = newMethod("Entries", controllerRead, Store.Entries)

// Entries implements backend.Entries.
func (b *Backend) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	values, err := entries.onController(ctx, b, kind)
	if values == nil && err == nil {
		values = map[string][]byte{}
	}
	return values, err
}
