package app

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
)

// effective returns the value that a start would use for each key, on a machine with a memory limit.
func effective(t *testing.T, flags map[string]string, memory int64, modules ...fx.Option) map[string]string {
	l, err := load("", nil, flags, modules...)
	require.NoError(t, err, flags)
	l.limits.Memory = memory
	l.fitMemoryBudget()
	l.Config = l.fittedToFileLimit()
	values := map[string]string{}
	for _, k := range l.keyTree().Keys() {
		values[k.Name] = k.String()
	}
	return values
}

func TestSettingAShownDefaultChangesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags  map[string]string
		memory int64
	}{
		"defaults":       {},
		"a small cgroup": {memory: 512 << 20},
		"Iggy":           {flags: map[string]string{"storage.backend": "iggy", "iggy.username": "u", "iggy.password": "p"}},
		"dev":            {flags: map[string]string{"dev": "true"}, memory: 512 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with := func(key, value string) map[string]string {
				flags := map[string]string{key: value}
				maps.Copy(flags, c.flags)
				return flags
			}
			// "kafka-gateway config" shows the effective values. The example file shows the plain defaults, which are
			// not those of development mode.
			want, inExample := effective(t, c.flags, c.memory), defaultValues()
			for key, shown := range want {
				require.Equal(t, want, effective(t, with(key, shown), c.memory), "%s=%s", key, shown)
				if plain := inExample[key]; plain != shown && c.flags["dev"] == "" {
					require.Equal(t, want, effective(t, with(key, plain), c.memory), "%s=%s", key, plain)
				}
			}
			// A load with the plugins is slow, so their keys are set together with all others.
			all := effective(t, c.flags, c.memory, gateway.Plugins())
			require.Equal(t, all, effective(t, all, c.memory, gateway.Plugins()))
		})
	}
}
