package app

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/sdktest"
)

func TestProductionWarnsOfIggysRootUser(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		server := start(t)
		least := &iggcon.Permissions{Global: iggcon.GlobalPermissions{ManageStreams: true, ReadServers: true, ReadUsers: true}}
		_, err := sdktest.Root(t, server).CreateUser(t.Context(), "kafka-gateway", "secret", iggcon.Active, least, nil)
		require.NoError(t, err)
		problems := func(user, password string, flags ...string) (checks []string) {
			got := executeWith([]string{"KAFKA_GATEWAY_IGGY__PASSWORD=" + password}, append([]string{"doctor", "--json", "--listen=" + porttest.Address(t), "--admin.listen=",
				"--storage.backend=iggy", "--iggy.address=" + server.Address(), "--iggy.username=" + user}, flags...)...)
			var report struct{ Findings doctor.Report }
			require.NoError(t, json.Unmarshal([]byte(got.out), &report), got.err)
			for _, f := range report.Findings {
				if strings.HasPrefix(f.Check, "iggy") && (f.Status == doctor.Warn || f.Status == doctor.Fail) {
					checks = append(checks, f.Check)
				}
			}
			return checks
		}
		require.Contains(t, problems(iggytest.Username, iggytest.Password, "--production"), "iggy user")
		require.NotContains(t, problems(iggytest.Username, iggytest.Password), "iggy user")
		require.Empty(t, problems("kafka-gateway", "secret", "--production"))
	})
}

func TestProductionDoubtsOnlyAnIggyThatMayNotSync(t *testing.T) {
	t.Parallel()
	durability := func(address string) doctor.Finding {
		got := executeWith([]string{"KAFKA_GATEWAY_IGGY__PASSWORD=" + iggytest.Password}, "doctor", "--json", "--production",
			"--listen="+porttest.Address(t), "--admin.listen=", "--storage.backend=iggy", "--iggy.address="+address)
		var report struct{ Findings doctor.Report }
		require.NoError(t, json.Unmarshal([]byte(got.out), &report), got.err)
		n := slices.IndexFunc(report.Findings, func(f doctor.Finding) bool { return f.Check == "durability" })
		require.GreaterOrEqual(t, n, 0, got.out)
		return report.Findings[n]
	}
	require.Equal(t, doctor.OK, durability(iggytest.StandIn(t, iggytest.At(iggytest.V010)).Address()).Status)
	require.Contains(t, durability(iggytest.StandIn(t, iggytest.At(iggytest.V08)).Address()).Text, "enforce_fsync")
	require.Contains(t, durability(porttest.Address(t)).Text, "could not connect")
}
