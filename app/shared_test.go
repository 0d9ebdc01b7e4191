package app

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/plugin"
)

func TestTheGraphSharesTheNamesOfItsPlugins(t *testing.T) {
	t.Parallel()
	l := loaded{Config: DefaultConfig(), shared: new(iggy.SharedSettings)}
	var options iggy.Options
	_, err := l.build(zap.NewNop(), plugin.New("second"), plugin.New("first"), fx.Populate(&options))
	require.NoError(t, err)
	require.Same(t, l.shared, options.Shared)
	require.Equal(t, "first,second", options.Shared.Values["plugins"])
}
