package compat_test

import (
	"path/filepath"
	"strings"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// localCommands creates a store, and waits for a gateway on it. Releases up to 0.6.0 cannot.
func (o *tour) localCommands() {
	if !strings.Contains(o.program.try(o.t, "storage", "--help").stdout, "init") {
		return
	}
	storage := append(embeddedFlags(filepath.Join(o.t.TempDir(), "data")), "--storage.must_exist")
	o.run(o.program, "storage init", storage...)
	admin := porttest.Address(o.t)
	o.program.serve(o.t, append(storage, "--admin.listen="+admin)...)
	o.run(o.program.withEnv("KAFKA_GATEWAY_ADMIN__LISTEN="+admin), "ready", "--wait", timeout.String())
}
