package compat_test

import (
	"path/filepath"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// localCommands creates a store, waits for a gateway on it, and backs it up.
func (o *tour) localCommands() {
	storage := append(embeddedFlags(filepath.Join(shortTempDir(o.t), "data")), "--storage.must_exist")
	o.run(o.program, "storage init", storage...)
	admin := porttest.Address(o.t)
	o.program.serve(o.t, append(storage, "--admin.listen="+admin)...)
	o.run(o.program.withEnv("KAFKA_GATEWAY_ADMIN__LISTEN="+admin), "ready", "--wait", timeout.String())
	saved := o.run(o.program, "storage backup", append(storage, "-")...)
	o.run(o.program.withStdin(saved), "storage restore", "-", "--storage.dir="+o.t.TempDir())
}
