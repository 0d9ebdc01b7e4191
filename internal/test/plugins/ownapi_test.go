package plugins

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/plugin"
)

// core/handler/README.md quotes the plugins of this file.

var rename = plugin.New("rename", handler.Replace(kmsg.DescribeCluster, func(original handler.Handler) handler.Handler {
	return renamed{original}
}))

type renamed struct{ handler.Handler }

func (r renamed) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.Handler.Handle(ctx, call, req)
	if err == nil {
		resp.(*kmsg.DescribeClusterResponse).ClusterID = "staging"
	}
	return resp, err
}

func TestReplacementAsAPart(t *testing.T) {
	t.Parallel()
	resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), newClient(t, gatewaytest.Start(t, rename)))
	require.NoError(t, err)
	require.Equal(t, "staging", resp.ClusterID)
	require.Len(t, resp.Brokers, 1)
}

var unbatch = plugin.New("unbatch", handler.Replace(kmsg.FindCoordinator, func(original handler.Handler) handler.Handler {
	return unbatched{original}
}))

type unbatched struct{ handler.Handler }

func (u unbatched) Spec() handler.Spec {
	spec := u.Handler.Spec()
	spec.Max = 3
	spec.BadRequest = handler.InvalidRequest(func(r *kmsg.FindCoordinatorResponse, code int16) { r.ErrorCode = code })
	return spec
}

// bodiless is a request that cannot be decoded.
type bodiless struct{ kmsg.Request }

func (bodiless) AppendTo(dst []byte) []byte { return dst }

func TestReplacementChangesVersionsAndPolicy(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, unbatch)
	req := &kmsg.FindCoordinatorRequest{CoordinatorKey: "billing"}
	found, err := req.RequestWith(t.Context(), newClient(t, addr).SeedBrokers()[0])
	require.NoError(t, err)
	require.Zero(t, found.ErrorCode)
	require.EqualValues(t, 3, found.Version)

	conn, err := rawclient.Dial(addr, "test")
	require.NoError(t, err)
	defer conn.Close()
	refused, err := conn.Call(bodiless{&kmsg.FindCoordinatorRequest{Version: 3}})
	require.NoError(t, err)
	require.Equal(t, kerr.InvalidRequest.Code, refused.(*kmsg.FindCoordinatorResponse).ErrorCode)
}

const greetKey = 21000

// greeting is the body of both the request and the response.
type greeting struct {
	version int16
	Text    string
}

func (*greeting) Key() int16                   { return greetKey }
func (*greeting) MaxVersion() int16            { return 0 }
func (*greeting) IsFlexible() bool             { return false }
func (g *greeting) GetVersion() int16          { return g.version }
func (g *greeting) SetVersion(v int16)         { g.version = v }
func (g *greeting) AppendTo(dst []byte) []byte { return kbin.AppendString(dst, g.Text) }

func (g *greeting) ReadFrom(src []byte) error {
	reader := kbin.Reader{Src: src}
	g.Text = reader.String()
	return reader.Complete()
}

type (
	greetRequest  struct{ greeting }
	greetResponse struct{ greeting }
)

func (r *greetRequest) ResponseKind() kmsg.Response {
	return &greetResponse{greeting{version: r.version}}
}
func (r *greetResponse) RequestKind() kmsg.Request {
	return &greetRequest{greeting{version: r.version}}
}

func (r *greetRequest) RequestWith(ctx context.Context, to kmsg.Requestor) (*greetResponse, error) {
	resp, err := to.Request(ctx, r)
	typed, _ := resp.(*greetResponse)
	return typed, err
}

func greet(_ context.Context, _ handler.Call, req *greetRequest) (*greetResponse, error) {
	return &greetResponse{greeting{Text: "Hello, " + req.Text}}, nil
}

var (
	greetHandler = handler.For(0, 0, handler.CloseConnection, greet)
	greeter      = plugin.New("greeter", handler.Out{Handler: greetHandler})
)

func TestAPIWithItsOwnTypes(t *testing.T) {
	handlertest.Conform(t, greetHandler)

	req := new(greetRequest)
	require.ErrorContains(t, handlertest.ParseRequest(`{"version": 1}`, req), "has no field version")
	require.NoError(t, handlertest.ParseRequest(`{"Text": "Kafka"}`, req))
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(greetKey, 0)
	resp, err := req.RequestWith(t.Context(), newClient(t, gatewaytest.Start(t, greeter), kgo.MaxVersions(versions)))
	require.NoError(t, err)
	require.Equal(t, "Text: \"Hello, Kafka\"\n", handlertest.FormatResponse(resp))
}
