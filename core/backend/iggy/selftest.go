package iggy

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transcript"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/selftest"
	"github.com/iggykafka/gateway/internal/util/network"
)

// selfTestTimeout is the least time that one check of SelfTest gets.
const selfTestTimeout = 10 * time.Second

// SelfTestResult is the outcome of one check of SelfTest.
type SelfTestResult struct {
	// Name is a word or two, and Assumption a sentence about the server.
	Name, Assumption string
	// Err says what the server did instead, or is nil.
	Err error
}

// SelfTest checks what the gateway assumes of the server of a configuration. It writes a few
// MiB to a scratch stream, and touches no other data. A gateway may be running meanwhile.
//
// The last result is that of removing the scratch stream, which is done even if ctx has ended. An error means that not
// all checks have run, and comes with the results so far.
func SelfTest(ctx context.Context, cfg Config, log *zap.Logger) ([]SelfTestResult, error) {
	opts := Options{Log: log}
	var script *transcript.Transcript
	if w := network.TranscriptOf(ctx); w != nil {
		script = transcript.New(w)
		script.Note("settings protocol=%q durability=%q tls=%t token=%t request_timeout=%s",
			cfg.Protocol, cfg.Durability, cfg.TLS.Enabled, cfg.Token != "" || cfg.TokenFile != "", cfg.RequestTimeout)
		opts.network = script
	}
	server, err := connectOnceWith(ctx, cfg, opts)
	if err != nil {
		return nil, err
	}
	defer server.Close()
	if script != nil {
		script.Note("protocol %s, server %s", server.Capabilities().Protocol, serverVersion(ctx, server))
	}
	found, err := selftest.Run(ctx, server, selftest.Options{
		Durability: cfg.durability(), Timeout: max(selfTestTimeout, 2*cfg.RequestTimeout),
		Begins: func(check string) { script.Note("check %s", check) },
	})
	results := make([]SelfTestResult, len(found))
	for i, r := range found {
		results[i] = SelfTestResult(r)
	}
	return results, err
}

func serverVersion(ctx context.Context, server driver.Driver) string {
	stats, err := server.Stats(ctx)
	if err != nil {
		return "unknown: " + err.Error()
	}
	return stats.IggyServerVersion
}
