package app

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/scaleout/active"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/plugin"
)

func TestSectionScaleOut(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"scale_out.enabled": "true", "scale_out.secret_file": write(t, peertest.Secret), "scale_out.listen": "tcp://127.0.0.1:9092"}
	_, err := load("", nil, flags, gateway.Plugins())
	require.Equal(t, Faults{
		"scale_out.enabled: several active gateways need the Iggy backend; set storage.backend to iggy (flag --scale_out.enabled)",
		`scale_out.listen: "127.0.0.1:9092" uses the same port as listen, "127.0.0.1:9092"; the listener for gateways needs its own port (flag --scale_out.listen)`,
	}, err)
}

func TestScaleOutNeedsItsModules(t *testing.T) {
	t.Parallel()
	l := loaded{Config: DefaultConfig()}
	l.ScaleOut = active.Config{Enabled: true, SecretFile: write(t, peertest.Secret)}
	_, err := l.build(zap.NewNop(), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), embedded.Module)
	require.ErrorIs(t, err, active.ErrBackend)
	_, err = l.build(zap.NewNop(), fx.Options(server.Module, dispatch.Module), gateway.Backend())
	require.ErrorContains(t, err, "composed without gateway.Core()")

	l.Storage.Backend = "iggy"
	_, err = l.build(zap.NewNop(), gateway.Plugins(), fx.Decorate(func(b backend.Backend) backend.Backend { return struct{ backend.Backend }{b} }))
	require.ErrorContains(t, err, "a decorator hides")
}

// activeGateway returns the program of one of several gateways on an Iggy server.
func activeGateway(t *testing.T, iggyAddress string, node int, secret string, modules ...fx.Option) program {
	return program{modules: modules, args: []string{
		"--admin.listen=", "--listen=127.0.0.1:0", "--log.level=error", fmt.Sprint("--node_id=", node),
		"--storage.backend=iggy", "--iggy.address=" + iggyAddress, "--iggy.password=" + iggytest.Password, "--iggy.request_timeout=1m",
		"--iggy.lease_time=1h", "--scale_out.enabled=true", "--scale_out.secret_file=" + write(t, secret),
	}}
}

// dialProgram runs a gateway until the end of the test, and connects to it.
func dialProgram(t *testing.T, p program) *rawclient.Conn {
	reader, writer := io.Pipe()
	p.out, p.err = writer, t.Output()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer writer.Close()
		if code := p.run(t.Context()); code != exitOK {
			t.Errorf("exit code %d", code)
		}
	})
	out := bufio.NewReader(reader)
	ready, err := out.ReadString('\n')
	require.NoError(t, err)
	running.Go(func() { _, _ = out.WriteTo(io.Discard) })
	conn, err := rawclient.Dial(strings.TrimSpace(ready[strings.LastIndex(ready, " "):]), "admin")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestThreeActiveGateways(t *testing.T) {
	t.Parallel()
	address := iggytest.StandIn(t).Address()
	seen := make(chan string, 100)
	recorder := func(node int) fx.Option {
		return plugin.New("recorder", plugin.Around(func(
			ctx context.Context, call handler.Call, req *kmsg.CreateTopicsRequest, next plugin.Next[*kmsg.CreateTopicsResponse],
		) (*kmsg.CreateTopicsResponse, error) {
			seen <- fmt.Sprintf("gateway %d: %s creates %s", node, call.ClientID, req.Topics[0].Topic)
			return next(ctx)
		}))
	}
	composed := fx.Options(gateway.Core(), gateway.Handlers(), gateway.Coordinator(), iggy.Module)
	for i, modules := range []fx.Option{gateway.Plugins(), gateway.Plugins(), composed} {
		conn := dialProgram(t, activeGateway(t, address, i+1, peertest.Secret, modules, recorder(i+1)))
		name := fmt.Sprint("topic-", i+1)
		create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 3, ReplicationFactor: 1}}}
		resp, err := conn.Call(create)
		require.NoError(t, err)
		require.Zero(t, resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		require.Equal(t, "gateway 1: admin creates "+name, <-seen)
		require.Empty(t, seen)

		resp, err = conn.Call(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
		require.NoError(t, err)
		metadata := resp.(*kmsg.MetadataResponse)
		require.Len(t, metadata.Brokers, i+1)
		require.Len(t, metadata.Topics[0].Partitions, 3, "the gateway has the change when it responds")
	}

	for want, p := range map[string]program{
		"join the other gateways: another running gateway has the same node_id": activeGateway(t, address, 1, peertest.Secret, gateway.Plugins()),
		"scale_out.secret_file: the controller has another secret":              activeGateway(t, address, 4, peertest.Secret+"!", gateway.Plugins()),
	} {
		var out strings.Builder
		p.out, p.err = &out, &out
		require.Equal(t, exitFailed, p.run(t.Context()))
		require.Regexp(t, "^kafka-gateway: "+want+".*\n$", out.String())
	}
}

func TestMistakesAreRefused(t *testing.T) {
	t.Parallel()
	address := iggytest.StandIn(t).Address()
	with := func(node int, flags ...string) program {
		p := activeGateway(t, address, node, peertest.Secret, gateway.Plugins())
		p.args = append(p.args, flags...)
		return p
	}
	dialProgram(t, with(1, "--advertise=127.0.0.1:9", "--groups.coordinator=memory")) // a gateway that sets no coordinator may join it
	for flag, want := range map[string]string{
		"--iggy.stream=staging":           `iggy.stream: is "staging" here, but "kafka" on the other gateways;`,
		"--groups.coordinator=durable":    `groups.coordinator: is "durable" here, but "memory" on the other gateways;`,
		"--authorization.authorizer=acls": `authorization.authorizer: is "acls" here, but "none" on the other gateways;`,
		"--iggy.accept_changes=listen":    `iggy.accept_changes: "listen" is none of iggy.stream,`,
		"--advertise=127.0.0.1:9":         "advertise: gateway 1 already advertises 127.0.0.1:9;",
	} {
		var out strings.Builder
		p := with(2, flag)
		p.out, p.err = &out, &out
		require.NotEqual(t, exitOK, p.run(t.Context()))
		require.Contains(t, out.String(), want)
	}

	var out strings.Builder
	p := with(2, "--iggy.topic_map=a=b/c", "--listeners.second.listen=127.0.0.1:0", "--log.format=json", "--scale_out.second_secret_file="+write(t, peertest.Secret+" \n"))
	p.args, p.modules, p.out, p.err = append([]string{"doctor"}, p.args...), append(p.modules, plugin.New("extra")), &out, &out
	p.run(t.Context())
	require.Regexp(t, `settings differ from those of gateway 1: iggy.topic_map is "a=b/c" here and "" there, `+
		`listeners is "default,second" here and "default" there, plugins is "[a-z_,]*extra[a-z_,]*" here and "[a-z_,]+" there\n`, out.String())
	require.Regexp(t, `scale_out.second_secret_file: \S+ has trailing spaces`, out.String())
}
