package requests_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests"
)

func TestClientFollowsItsNames(t *testing.T) {
	alice, longID := security.User("alice"), "x"+strings.Repeat("é", 100)
	first := requests.Client{}.Renew(alice, longID, "/10.0.0.1")
	require.Equal(t, requests.ClientNames{User: alice, ClientID: longID[:127], Host: "10.0.0.1"}, first.Names())
	require.Equal(t, first, requests.Client{}.Renew(alice, longID, "/10.0.0.1"), "on another connection")
	require.Zero(t, testing.AllocsPerRun(10, func() { first.Renew(alice, longID, "/10.0.0.1") }))
	require.Equal(t, "bob", first.Renew(security.User("bob"), longID, "/10.0.0.1").Names().User.Name, "after a re-authentication")
	require.Equal(t, "other", first.Renew(alice, "other", "/10.0.0.1").Names().ClientID)
}
