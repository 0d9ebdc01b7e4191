package app

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func TestAPIsShowChains(t *testing.T) {
	t.Parallel()
	pass := func(context.Context, handler.Call, *plugin.Record) error { return nil }
	var out, errs bytes.Buffer
	p := program{args: []string{"apis"}, out: &out, err: &errs, modules: []fx.Option{
		gateway.Plugins(),
		plugin.New("mask", plugin.Filter{Topics: []string{"*"}, Fetch: pass}),
		plugin.New("encrypt", plugin.Filter{Topics: []string{"*"}, Produce: pass, Fetch: pass}),
	}}
	require.Equal(t, exitOK, p.run(t.Context()), errs.String())
	require.Regexp(t, `(?m)^0 .*  encrypt > handlers/produce\.\S+$`, out.String())
	require.Regexp(t, `(?m)^Produce requests on a connection: one at a time, because encrypt has not opted in to more$`, out.String())
	require.Regexp(t, `(?m)^1 .*  mask > encrypt > handlers/fetch\.\S+$`, out.String())
	require.Regexp(t, `(?m)^2 .*  handlers/listoffsets\.\S+$`, out.String())
}

func TestWiringErrorIsOneLine(t *testing.T) {
	t.Parallel()
	var out, errs bytes.Buffer
	p := program{args: []string{"apis"}, out: &out, err: &errs, modules: []fx.Option{gateway.Plugins(), plugin.New("a"), plugin.New("a")}}
	require.Equal(t, exitFailed, p.run(t.Context()))
	require.Equal(t, "kafka-gateway: the modules do not fit together: plugin \"a\" is listed twice, or two plugins have that name\n", errs.String())
}
