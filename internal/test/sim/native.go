package sim

import "github.com/iggykafka/gateway/core/backend/iggy/iggytest"

// Native returns a native Iggy client at the clients' address. It is closed when the test ends.
func (d *Deployment) Native() (native *iggytest.Native) {
	switch {
	case d.spec.Server != nil:
		native = iggytest.NewNative(d.spec.Server, nil)
	case d.Cluster != nil:
		native = iggytest.NewNative(d.Cluster, d.Clients)
	default:
		native = iggytest.NewNative(d.Iggy, d.Clients)
	}
	d.t.Cleanup(native.Close)
	return native
}
