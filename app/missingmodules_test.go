package app

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/coordinator/memory"
)

func TestSettingsWithoutTheirModulesAreReported(t *testing.T) {
	const noRegistry, fixedCoordinator = "so it ignores registry.listen", "so it ignores groups.coordinator"
	const both = "--registry.listen=127.0.0.1:0 --groups.coordinator=durable"
	parts := fx.Options(gateway.Admin(), gateway.Core(), gateway.Handlers(), memory.Module, gateway.Backend())
	for name, test := range map[string]struct {
		modules fx.Option
		flags   string
		want    []string
	}{
		"standard gateway":    {gateway.Plugins(), both, nil},
		"neither module":      {parts, both, []string{noRegistry, fixedCoordinator}},
		"with the registry":   {fx.Options(parts, gateway.Registry()), both, []string{fixedCoordinator}},
		"an explicit default": {parts, "--groups.coordinator=" + DefaultConfig().Groups.Coordinator, []string{fixedCoordinator}},
		"defaults":            {parts, "", nil},
		"defaults of --dev":   {parts, "--dev", nil},
	} {
		t.Run(name, func(t *testing.T) {
			flags := strings.Fields("--storage.backend=memory --admin.listen= --listen=127.0.0.1:0 " + test.flags)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var log, report bytes.Buffer
			require.Equal(t, exitOK, program{args: flags, out: cancelOnWrite(cancel), err: &log, modules: []fx.Option{test.modules}}.run(ctx), &log)
			program{args: append(flags, "doctor"), out: &report, err: &report, modules: []fx.Option{test.modules}}.run(t.Context())
			for _, warning := range []string{noRegistry, fixedCoordinator} {
				require.Equal(t, slices.Contains(test.want, warning), strings.Contains(log.String(), warning), &log)
				require.Equal(t, slices.Contains(test.want, warning), strings.Contains(report.String(), warning), &report)
			}
		})
	}
}

func TestServeReportsAMissingRegistry(t *testing.T) {
	c := DefaultConfig()
	c.Storage.Backend, c.Admin.Listen, c.Server.Listen, c.Registry.Listen = "memory", "", "127.0.0.1:0", "127.0.0.1:0"
	errBuilt := errors.New("built")
	abort := fx.Invoke(func() error { return errBuilt })
	for want, modules := range map[int]fx.Option{
		0: gateway.Plugins(),
		1: fx.Options(gateway.Admin(), gateway.Core(), gateway.Handlers(), memory.Module, gateway.Backend()),
	} {
		core, lines := observer.New(zap.WarnLevel)
		require.ErrorIs(t, Serve(t.Context(), c, zap.New(core), modules, abort), errBuilt)
		require.Equal(t, want, lines.FilterMessageSnippet("so it ignores registry.listen").Len())
		require.Zero(t, lines.FilterMessageSnippet("so it ignores groups.coordinator").Len())
	}
}
