package scaleout_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/security/securitytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// version1 is the stored form of second. Never change it.
const version1 = `{"node":2,"rack":"b","endpoints":[{"Listener":"default","Host":"kafka-2","Port":9092}]}`

var second = backend.Gateway{ID: 2, Rack: "b", Endpoints: []backend.Endpoint{{Listener: "default", Host: "kafka-2", Port: 9092}}}

func TestRegistrations(t *testing.T) {
	entries := new(securitytest.Entries)
	for _, g := range []backend.Gateway{{ID: 1, Rack: "old"}, {ID: 1, Rack: "a"}, {ID: 10}, second, {ID: 3}} {
		require.NoError(t, scaleout.Register(t.Context(), entries, g))
	}
	require.NoError(t, scaleout.Unregister(t.Context(), entries, 3))
	stored, err := entries.Entries(t.Context(), format.KindGateway)
	require.NoError(t, err)
	require.Equal(t, version1, string(stored["2"]))
	require.ErrorIs(t, format.CheckEntry(format.KindGateway, "2", []byte("v2:")), format.ErrNewer)

	m := backend.Membership{Gateways: []backend.Gateway{{ID: 1}, {ID: 4}}} // 4 is of an earlier release
	scaleout.CompleteMembership(&m, maps.All(stored))
	require.Equal(t, backend.Membership{Gateways: []backend.Gateway{{ID: 1, Rack: "a"}, {ID: 4}}, Absent: []backend.Gateway{second, {ID: 10}}}, m)
}
