package compat_test

import (
	"github.com/stretchr/testify/require"
)

// operationCommands saves a connection, and checks the cluster with it.
func (o *tour) operationCommands(address string) {
	p := o.program.withEnv("XDG_CONFIG_HOME=" + o.t.TempDir())
	run := func(command string, args ...string) {
		o.noteJSON(command, o.run(p, command, append(args, "--json")...))
	}
	run("profiles create", "tour", "--bootstrap", address)
	run("profiles use", "tour")
	run("profiles list")
	run("cluster health")
	single := p.try(o.t, "cluster", "can-restart", "--json")
	require.Equal(o.t, 1, single.code, single.stderr)
	o.noteJSON("cluster can-restart", single.stdout)
	unknown := p.try(o.t, "cluster", "unregister", "7", "--json")
	require.Equal(o.t, 1, unknown.code, unknown.stderr)
	o.noteJSON("cluster unregister", unknown.stdout)
	run("profiles delete", "tour")
}
