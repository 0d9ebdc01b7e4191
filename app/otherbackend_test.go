package app

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
)

func TestSettingsOfTheOtherBackend(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"iggy.address: 127.0.0.1:8090":                             "storage.backend is embedded, which ignores iggy.address",
		"{iggy: {standby: true, token: x}, sasl.iggy.timeout: 1s}": "storage.backend is embedded, which ignores iggy.token, iggy.standby, sasl.iggy.timeout",
		"storage: {backend: iggy, sync: false, open_files: 100}":   "storage.backend is iggy, which ignores storage.sync, storage.open_files",
		"storage: {backend: iggy, size_limit: 80%}":                "storage.backend is iggy, which ignores storage.size_limit",
		"storage: {backend: memory, dir: /data, open_files: 100}":  "storage.backend is memory, which ignores storage.dir",
		"{dev: true, storage.must_exist: true}":                    "storage.backend is memory, which ignores storage.must_exist",
		"dev: true":                                                "",
		"{dev: true, storage.backend: iggy}":                       "",
		"storage: {dir: /data, sync: true}":                        "",
		"{storage.backend: iggy, iggy.address: 'iggy:8090'}":       "",
		execute("config", "--example").out:                         "",
	} {
		l, err := load(write(t, text), nil, nil)
		require.NoError(t, err)
		var got string
		for _, f := range l.otherBackendSettings() {
			got += f.Text
		}
		require.Equal(t, want, got)
	}
}

// cancelOnWrite stops a gateway when it prints its ready line.
type cancelOnWrite context.CancelFunc

func (c cancelOnWrite) Write(p []byte) (int, error) {
	c()
	return io.Discard.Write(p)
}

func TestOtherBackendIsReported(t *testing.T) {
	const want = "storage.backend is memory, which ignores iggy.address"
	flags := strings.Fields("--storage.backend=memory --iggy.address=127.0.0.1:1 --admin.listen= --listen=127.0.0.1:0")
	require.Regexp(t, "WARN +configuration +"+want, execute(append(flags, "doctor")...).out)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var log bytes.Buffer
	require.Equal(t, exitOK, program{args: flags, out: cancelOnWrite(cancel), err: &log, modules: []fx.Option{gateway.Plugins()}}.run(ctx))
	require.Contains(t, log.String(), want+"; set storage.backend to iggy")
}
