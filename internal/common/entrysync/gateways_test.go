package entrysync_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/entrysync"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
	"github.com/iggykafka/gateway/internal/feature/storedconfigs"
	"github.com/iggykafka/gateway/security/acls"
	"github.com/iggykafka/gateway/security/quotas"
	"github.com/iggykafka/gateway/security/securitytest"
	"github.com/iggykafka/gateway/security/users"
)

// slowEntries is a backend with nothing but entries. Reads take time, so a reader that does not
// wait for a reload always misses the change.
type slowEntries struct {
	backend.Backend
	stored     securitytest.Entries
	unreadable atomic.Bool
}

func (s *slowEntries) Entries(ctx context.Context, kind string) (map[string][]byte, error) {
	if s.unreadable.Load() {
		return nil, backend.ErrUnavailable
	}
	defer time.Sleep(10 * time.Millisecond)
	return s.stored.Entries(ctx, kind)
}

func (s *slowEntries) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	return s.stored.ChangeEntries(ctx, kind, changes)
}

type loader interface {
	Load(context.Context) error
	Close()
}

// onTwoGateways loads an owner of entries on each of two gateways that share a store.
func onTwoGateways[T loader](t *testing.T, store backend.Backend, open func(backend.Backend) T) (first, second T) {
	var cluster rolestest.Cluster
	first, second = open(cluster.Join(1, "").Backend(store)), open(cluster.Join(2, "").Backend(store))
	for _, owner := range []T{first, second} {
		require.NoError(t, owner.Load(t.Context()))
		t.Cleanup(owner.Close)
	}
	return first, second
}

func TestACLsFollowOtherGatewaysOrDeny(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(slowEntries)
		first, second := onTwoGateways(t, store, func(b backend.Backend) *acls.List { return acls.New(b, acls.Config{Max: 10}) })
		allow := func(topic string) {
			require.NoError(t, first.CreateACLs(t.Context(), []security.ACL{{
				Type: kmsg.ACLResourceTypeTopic, Name: topic, Pattern: kmsg.ACLResourcePatternTypeLiteral,
				Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
			}})[0])
		}
		allowed := func(topic string) bool {
			return second.Authorize(t.Context(), security.Requester{Principal: security.Anonymous}, kmsg.ACLOperationRead,
				security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: topic})
		}
		require.False(t, allowed("a"))
		allow("a")
		require.True(t, allowed("a"))

		time.Sleep(time.Second)
		store.unreadable.Store(true)
		allow("b")
		require.False(t, allowed("a"), "the change might have been a denial")
		_, err := second.DescribeACLs(t.Context(), security.ACLFilter{})
		require.ErrorIs(t, err, entrysync.ErrStale)

		store.unreadable.Store(false)
		time.Sleep(2 * time.Second)
		require.True(t, allowed("b"))
	})
}

func TestQuotaChangeBuildsOnAnotherGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := onTwoGateways(t, new(slowEntries), func(b backend.Backend) *quotas.Quotas { return quotas.New(b, quotas.DefaultConfig()) })
		for key, q := range map[string]*quotas.Quotas{"producer_byte_rate": first, "consumer_byte_rate": second} {
			change := security.QuotaChange{Entity: security.QuotaEntity{"client-id": &name}, Values: map[string]*float64{key: new(1000.0)}}
			require.NoError(t, q.AlterQuotas(t.Context(), []security.QuotaChange{change}, false)[0])
		}
		for _, q := range []*quotas.Quotas{first, second} {
			found, err := q.DescribeQuotas(t.Context(), nil, false)
			require.NoError(t, err)
			require.Len(t, found[0].Values, 2)
		}
	})
}

func TestGroupConfigsFollowOtherGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := onTwoGateways(t, new(slowEntries), func(b backend.Backend) *storedconfigs.Store {
			return storedconfigs.New(storedconfigs.Deps{Backend: b, Groups: coordinator.DefaultConfig(), Telemetry: telemetry.New(telemetry.DefaultConfig(), time.Now)})
		})
		require.Zero(t, first.Alter(t.Context(), topicadmin.Edit{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g", Changes: []topicconfig.Change{
			{Name: "consumer.session.timeout.ms", Value: "50000"},
		}}))
		session, _ := second.ConsumerTimeouts("g")
		require.Equal(t, 50*time.Second, session)
	})
}

func TestUsersAndTheirFakesAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cluster rolestest.Cluster
		store := new(slowEntries)
		start := func(id int32) (*rolestest.Gateway, *users.Store) {
			g := cluster.Join(id, "")
			s := users.New(users.Config{}, g.Backend(store), zap.NewNop())
			require.NoError(t, s.Start(t.Context()))
			t.Cleanup(s.Stop)
			return g, s
		}
		one, first := start(1)
		two, second := start(2)
		require.NoError(t, one.Promote(t.Context()))
		secret := first.ScramFakeSecret()
		require.NotEmpty(t, secret)
		require.NoError(t, two.Promote(t.Context()))
		require.Equal(t, secret, second.ScramFakeSecret())

		credential := security.NewScramCredential(1, make([]byte, 32), []byte("sixteen byte salt"), 4096)
		for _, c := range []*security.ScramCredential{&credential, nil} {
			require.NoError(t, second.AlterScramCredentials(t.Context(), []security.ScramChange{{User: name, Mechanism: 1, Credential: c}}))
			_, found := first.ScramCredential(name, 1)
			require.Equal(t, c != nil, found)
		}
		require.Equal(t, secret, first.ScramFakeSecret())
	})
}
