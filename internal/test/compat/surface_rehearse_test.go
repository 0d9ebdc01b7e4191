package compat_test

import (
	"github.com/stretchr/testify/require"
)

// rehearsal runs a rehearsal in which nothing breaks.
func (o *tour) rehearsal() {
	address := o.program.serve(o.t, "--storage.backend=memory", "--admin.listen=", "--groups.initial_rebalance_delay=0s").address()
	r := o.program.try(o.t, "rehearse", "--duration=1ms", "--bootstrap", address, "--json")
	require.Contains(o.t, r.stdout, `"complete": true`, r.stderr)
	o.noteJSON("rehearse", r.stdout)
}
