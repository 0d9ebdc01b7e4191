package failover

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The controller checks and audits a forwarded request with the address in the PROXY header.
func TestForwardedRequestsHaveTheProxiedAddress(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, iggytest.StandIn(t), endlessLease)
	for _, n := range d.nodes {
		n.flags = append(n.flags, "--proxy_protocol.trusted=127.0.0.1", "--authorization.authorizer=acls", "--authorization.allow_if_no_acl=true")
	}
	d.start(d.nodes[:2]...)
	controller, member := d.controller(), d.members()[0]
	acl := kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("192.0.2.7").Clusters().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
	created, err := kadm.NewClient(newClient(t, []string{controller.listen})).CreateACLs(t.Context(), acl)
	require.NoError(t, err)
	require.NoError(t, created[0].Err)

	deleteFrom := func(host string) error {
		client := newClient(t, []string{member.listen}, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err == nil {
				_, err = fmt.Fprintf(conn, "PROXY TCP4 %s 127.0.0.1 4000 9092\r\n", host)
			}
			return conn, err
		}))
		request := kmsg.DeleteTopicsRequest{TimeoutMillis: int32(timeout.Milliseconds()), Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}}
		response, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		return kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	require.ErrorIs(t, deleteFrom("192.0.2.7"), kerr.UnknownTopicOrPartition)
	require.ErrorIs(t, deleteFrom("192.0.2.8"), kerr.TopicAuthorizationFailed)
	require.Contains(t, controller.Output(), `"host": "192.0.2.8"`)
}
