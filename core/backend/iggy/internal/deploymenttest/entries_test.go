//go:build synctests

package deploymenttest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/storage/entrysync"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/security/users"
)

// slowEntries makes reads take time, so a reader that does not wait for a reload always misses the change.
type slowEntries struct {
	wrapper
	unreadable *atomic.Bool
}

func (s slowEntries) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	if s.unreadable.Load() {
		return nil, backend.ErrUnavailable
	}
	defer time.Sleep(10 * time.Millisecond)
	return s.Backend.Entries(ctx, kind)
}

// arrival is less than a read of slowEntries takes, and more than a change needs to reach a cache.
const arrival = 2 * time.Millisecond

// owners are the owners of some entries on the controller and on a member.
type owners[T any] struct {
	first, second T
	controller    *node
	// unreadable makes the member's reads fail.
	unreadable atomic.Bool
}

func onTwoGateways[T any](c *cluster, modules ...sim.Module) *owners[T] {
	o := new(owners[T])
	slow := func(unreadable *atomic.Bool) sim.Module {
		return decorate(func(w wrapper) backend.Backend { return slowEntries{w, unreadable} })
	}
	o.controller = c.add(slow(new(atomic.Bool)), fx.Populate(&o.first))
	c.add(append(modules, slow(&o.unreadable), fx.Populate(&o.second))...)
	time.Sleep(propagation)
	return o
}

func TestACLsFollowOtherGatewaysOrDeny(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		module, authorizer := provided[security.Authorizer]()
		o := onTwoGateways[security.ACLs](c, module)
		allow := func(topic string) {
			require.NoError(t, o.first.CreateACLs(t.Context(), []security.ACL{{
				Type: kmsg.ACLResourceTypeTopic, Name: topic, Pattern: kmsg.ACLResourcePatternTypeLiteral,
				Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
			}})[0])
			time.Sleep(arrival)
		}
		allowed := func(topic string) bool {
			return authorizer().Authorize(t.Context(), security.Requester{Principal: security.Anonymous}, kmsg.ACLOperationRead,
				security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: topic})
		}
		require.False(t, allowed("a"))
		allow("a")
		require.True(t, allowed("a"))

		time.Sleep(time.Second)
		o.unreadable.Store(true)
		allow("b")
		require.False(t, allowed("a"), "the change might have been a denial")
		_, err := o.second.DescribeACLs(t.Context(), security.ACLFilter{})
		require.ErrorIs(t, err, entrysync.ErrStale)

		o.unreadable.Store(false)
		time.Sleep(2 * time.Second)
		require.True(t, allowed("b"))
	}, configure(func(c *app.Config) { c.Authorization.Authorizer = "acls" }))
}

func TestQuotaChangeBuildsOnAnotherGateways(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		o := onTwoGateways[security.QuotaList](c)
		for key, q := range map[string]security.QuotaList{"producer_byte_rate": o.first, "consumer_byte_rate": o.second} {
			change := security.QuotaChange{Entity: security.QuotaEntity{"client-id": new("app")}, Values: map[string]*float64{key: new(1000.0)}}
			require.NoError(t, q.AlterQuotas(t.Context(), []security.QuotaChange{change}, false)[0])
			time.Sleep(arrival)
		}
		for _, q := range []security.QuotaList{o.first, o.second} {
			found, err := q.DescribeQuotas(t.Context(), nil, false)
			require.NoError(t, err)
			require.Len(t, found[0].Values, 2)
		}
	})
}

func (n *node) configureGroup(group, name, value string) {
	n.t.Helper()
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	require.Zero(n.t, ask[*kmsg.IncrementalAlterConfigsResponse](n, request).Resources[0].ErrorCode)
}

func TestGroupConfigsFollowOtherGateways(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		o := onTwoGateways[coordinator.GroupSettings](c)
		o.controller.configureGroup("g", "consumer.session.timeout.ms", "50000")
		time.Sleep(arrival)
		session, _ := o.second.ConsumerTimeouts("g")
		require.Equal(t, 50*time.Second, session)
	})
}

func TestUsersAndTheirFakesAreShared(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		o := onTwoGateways[security.ScramCredentials](c)
		first, second := o.first.(*users.Store), o.second.(*users.Store)
		secret := first.ScramFakeSecret()
		require.NotEmpty(t, secret)
		require.Equal(t, secret, second.ScramFakeSecret())

		credential := security.NewScramCredential(1, make([]byte, 32), []byte("sixteen byte salt"), 4096)
		for _, c := range []*security.ScramCredential{&credential, nil} {
			require.NoError(t, second.AlterScramCredentials(t.Context(), []security.ScramChange{{User: "app", Mechanism: 1, Credential: c}}))
			time.Sleep(arrival)
			_, found := first.ScramCredential("app", 1)
			require.Equal(t, c != nil, found)
		}
		require.Equal(t, secret, first.ScramFakeSecret())
		o.controller.Stop()
		c.Settle()
		require.Equal(t, secret, second.ScramFakeSecret(), "the next controller keeps it")
	})
}
