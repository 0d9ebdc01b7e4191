package app

import (
	"encoding/json"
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
