package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/plugin"
)

var twoGroups = &coordinatortest.Fake{ListFunc: func(context.Context, coordinator.Filter) []coordinator.Listing {
	return []coordinator.Listing{
		{Group: "billing", ProtocolType: "consumer", State: coordinator.Stable},
		{Group: "payroll", ProtocolType: "consumer", State: coordinator.Empty},
	}
}}

// allButPayroll allows describing the cluster, so the standard handler would list both groups.
type allButPayroll struct{}

func (allButPayroll) Authorize(_ context.Context, _ security.Requester, _ kmsg.ACLOperation, on security.Resource) bool {
	return on.Name != "payroll"
}

func (allButPayroll) AuthorizeAny(context.Context, security.Requester, kmsg.ACLOperation, kmsg.ACLResourceType) bool {
	return true
}

func TestListsOnlyAllowedGroups(t *testing.T) {
	addr := gatewaytest.Start(t, plugin.New("listgroups", replace), gatewaytest.Coordinator(twoGroups), gatewaytest.Authorizer(allButPayroll{}))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()

	listed, err := kadm.NewClient(client).ListGroups(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"billing"}, listed.Groups())
	require.Equal(t, "Stable", listed["billing"].State)
	require.Equal(t, "classic", listed["billing"].GroupType)
}

// Conform tries every version, malformed requests, and the declared authorization checks.
func TestConform(t *testing.T) { handlertest.Conform(t, replace(twoGroups).Handler) }

// Spent refuses the reservation, and requires the handler to return that error.
func TestReservesMemory(t *testing.T) {
	require.Positive(t, handlertest.Spent(t, replace(twoGroups).Handler, kmsg.NewPtrListGroupsRequest()))
}
