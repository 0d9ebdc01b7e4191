package doctor_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// A gateway that has lost its lease during an outage of Iggy has no Kafka listener.
func TestGatewayThatWaitsForIggyIsNotCalledStopped(t *testing.T) {
	t.Parallel()
	closed, err := porttest.Reserve()
	require.NoError(t, err)
	defer closed.Release()
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "not ready\nlistener: gateway is not accepting connections yet\nstore: the Iggy server is unreachable\n")
	}))
	defer admin.Close()
	for _, protocol := range []string{"PLAINTEXT", "SASL_SSL"} {
		found := only(t, doctor.Examine(t.Context(), doctor.Setup{
			Local: true, Storage: "iggy", Admin: admin.Listener.Addr().String(),
			Listeners: []doctor.Listener{{Key: "listen", Listen: closed.Address, Protocol: protocol}},
		}), "reachable")
		require.Equal(t, doctor.Fail, found.Status)
		require.Contains(t, found.Text, "is running")
		require.Contains(t, found.Text, "the Iggy server is unreachable")
		require.NotContains(t, found.Remedy, "start")
	}
}

func TestExcludedGatewayIsNotToldToWaitForIggy(t *testing.T) {
	t.Parallel()
	closed, err := porttest.Reserve()
	require.NoError(t, err)
	defer closed.Release()
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "not ready\nlistener: gateway is not accepting connections yet\n"+
			"store: excluded by process 7 on host kafka-1: cannot join the controller at kafka-1:9095\n")
	}))
	defer admin.Close()
	found := only(t, doctor.Examine(t.Context(), doctor.Setup{
		Local: true, Storage: "iggy", Admin: admin.Listener.Addr().String(),
		Listeners: []doctor.Listener{{Key: "listen", Listen: closed.Address, Protocol: "PLAINTEXT"}},
	}), "reachable")
	require.Equal(t, doctor.Fail, found.Status)
	require.Contains(t, found.Text, "the controller at kafka-1:9095")
	require.Contains(t, found.Remedy, "stop the controller")
	require.NotContains(t, found.Remedy, "Iggy")
}
