package pluginconfig_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/pluginconfig"
)

// Package app tests the file, the environment and the flags.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type settings struct {
	Limit int      `config:"limit"`
	Names []string `config:"names"`
}

func (s *settings) Validate() error {
	if s.Limit < 1 {
		return errors.New("limit: must be positive")
	}
	return nil
}

func TestOverrideLeavesTheDefaultsOfOtherGateways(t *testing.T) {
	section := pluginconfig.Section("p", settings{Limit: 1, Names: []string{"a"}})
	var got settings
	require.NoError(t, fx.New(fx.NopLogger, section, pluginconfig.Override(func(s *settings) { s.Names[0] = "b" }), fx.Populate(&got)).Err())
	require.Equal(t, settings{1, []string{"b"}}, got)
	require.NoError(t, fx.New(fx.NopLogger, section, fx.Populate(&got)).Err())
	require.Equal(t, settings{1, []string{"a"}}, got)
}

func TestInvalidSettingsPreventStartup(t *testing.T) {
	zero := pluginconfig.Override(func(s *settings) { s.Limit = 0 })
	require.ErrorContains(t, fx.New(fx.NopLogger, pluginconfig.Section("p", settings{Limit: 1}), zero).Err(), "plugins.p.limit: must be positive")
	require.ErrorContains(t, fx.New(fx.NopLogger, zero).Err(), "missing type: pluginconfig_test.settings")
}
