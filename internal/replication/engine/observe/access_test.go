package observe

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// requireDistinct checks that no two items are paired. The state stores their keys, so a replica would remove one for the other.
func requireDistinct[T Item](t *testing.T, items []T) {
	t.Helper()
	for i, a := range items {
		for _, b := range items[:i] {
			require.NotEqual(t, a.Key(), b.Key(), "%v and %v", a, b)
			require.NotEqual(t, a.String(), b.String())
		}
	}
}

func TestEachFieldTellsTwoACLsApart(t *testing.T) {
	base := ACL{kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLResourcePatternTypeLiteral, "User:alice", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow}
	others := slices.Repeat([]ACL{base}, reflect.TypeFor[ACL]().NumField()) // a new field needs a line below
	others[0].Resource = kmsg.ACLResourceTypeGroup
	others[1].Name = "refunds"
	others[2].Pattern = kmsg.ACLResourcePatternTypePrefixed
	others[3].Principal = "User:bob"
	others[4].Host = "192.0.2.1"
	others[5].Operation = kmsg.ACLOperationWrite
	others[6].Permission = kmsg.ACLPermissionTypeDeny
	requireDistinct(t, append([]ACL{base}, others...))

	o := observerOf(t, &fakeBroker{acls: others}, &fakeBroker{acls: []ACL{base}}, pair.Options{})
	found, err := o.CompareACLs(t.Context(), o.pair.ScopeOfOptions())
	require.NoError(t, err)
	require.Equal(t, others, found.Value.MissingOnTarget)
	require.Equal(t, []ACL{base}, found.Value.OnlyOnTarget)
}

func TestEachFieldTellsTwoQuotasApart(t *testing.T) {
	const rate = "producer_byte_rate"
	alice := kadm.ClientQuotaEntityComponent{Type: "user", Name: new("alice")}
	base := Quota{kadm.ClientQuotaEntity{alice}, rate, 1}
	others := []Quota{
		{base.Entity, "consumer_byte_rate", 1},
		{kadm.ClientQuotaEntity{{Type: "client-id", Name: alice.Name}}, rate, 1},
		{kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}}, rate, 1},
		{kadm.ClientQuotaEntity{{Type: "user", Name: new("")}}, rate, 1},
		{kadm.ClientQuotaEntity{{Type: "user"}}, rate, 1},
		{kadm.ClientQuotaEntity{{Type: "client-id", Name: alice.Name}, alice}, rate, 1},
	}
	requireDistinct(t, append([]Quota{base}, others...))

	raised := Quota{base.Entity, rate, 1.5}
	require.Equal(t, base.Key(), raised.Key())
	require.NotEqual(t, base.Content(), raised.Content())
	for _, other := range append(others, raised) {
		found, err := observerOf(t, &fakeBroker{quotas: []Quota{other}}, &fakeBroker{quotas: []Quota{base}}, pair.Options{}).CompareQuotas(t.Context())
		require.NoError(t, err)
		require.Equal(t, []kadm.AlterClientQuotaEntry{other.Change(false)}, found.Value.MissingOnTarget)
	}
}
