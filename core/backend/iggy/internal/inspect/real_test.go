package inspect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// A server that saves nothing before it answers is seen, and one that does is not
// accused.
func TestCheckOfSaving(t *testing.T) {
	at := iggytest.OnlyAt(t, iggytest.V08)
	t.Parallel()
	for name, one := range map[string]struct {
		opts []iggytest.Option
		warn bool
	}{
		"saves":         {[]iggytest.Option{iggytest.NoFsync()}, false},
		"saves, fsync":  {nil, false},
		"saves at 1024": {[]iggytest.Option{iggytest.NoFsync(), iggytest.Lossy(1)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := driver.DefaultConfig()
			cfg.Address, cfg.Username, cfg.Password = iggytest.Real(t, append(one.opts, at)...).Address(), iggytest.Username, iggytest.Password
			cfg.RequestTimeout, cfg.ConnectTimeout = time.Minute, time.Minute
			server, err := v08.New(cfg, driver.Options{})
			require.NoError(t, err)
			require.NoError(t, server.Start(t.Context()))
			defer server.Close()
			_, err = server.EnsureStream(t.Context(), "internal")
			require.NoError(t, err)
			for range 20 { // more than maxProbeBytes where the server does not save
				saved, err := Inspector{Server: server, InternalStream: "internal"}.savesBeforeResponse(t.Context())
				if err == nil { // otherwise it is silent
					require.Equal(t, !one.warn, saved)
				}
				topics, err := server.Topics(t.Context(), "internal")
				require.NoError(t, err)
				require.Len(t, topics, 1, "the topic is kept")
			}
		})
	}
}
