package compat_test

import (
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// schemaCommands uses the built-in schema registry, and copies it.
func (o *tour) schemaCommands() {
	serve := func() string {
		address := porttest.Address(o.t)
		o.program.serve(o.t, "--storage.backend=memory", "--registry.listen="+address)
		return "http://" + address
	}
	source, target, dir := serve(), serve(), o.t.TempDir()
	run := func(command string, args ...string) {
		o.noteJSON(command, o.run(o.program, command, append(args, "--registry", source, "--json")...))
	}
	fail := func(command string, args ...string) {
		r := o.program.try(o.t, append(append(strings.Fields(command), args...), "--registry", source, "--json")...)
		require.Equal(o.t, 1, r.code, "%s\n%s", command, r.stderr)
		o.noteJSON(command, r.stdout)
	}
	money := writeFile(o.t, filepath.Join(dir, "money.proto"), `syntax = "proto3"; message Money { int64 cents = 1; }`)
	text := writeFile(o.t, filepath.Join(dir, "text.proto"), `syntax = "proto3"; message Money { string cents = 1; }`)
	bill := writeFile(o.t, filepath.Join(dir, "bill.proto"), `syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }`)
	run("schemas create", "money", money)
	run("schemas create", "bills-value", bill, "--reference", "money.proto=money:1")
	run("schemas check", "money", money)
	fail("schemas check", "money", text)
	run("schemas get", "bills-value")
	run("schemas delete", "bills-value")
	fail("schemas delete", "missing")
	run("schemas list", "--deleted")
	run("schemas skip-ids")
	o.noteJSON("schemas copy", o.run(o.program, "schemas copy", "--source", source, "--registry", target, "--json"))
}
