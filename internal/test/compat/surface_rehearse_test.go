package compat_test

import (
	"strings"

	"github.com/stretchr/testify/require"
)

// rehearsal runs a rehearsal in which nothing breaks. Releases up to 0.6.0 cannot.
func (o *tour) rehearsal() {
	if !strings.Contains(o.run(o.program, "help"), "rehearse") {
		return
	}
	address := o.program.serve(o.t, "--storage.backend=memory", "--admin.listen=", "--groups.initial_rebalance_delay=0s").address()
	r := o.program.try(o.t, "rehearse", "--duration=1ms", "--bootstrap", address, "--json")
	require.Contains(o.t, r.stdout, `"complete": true`, r.stderr)
	o.noteJSON("rehearse", r.stdout)
}
