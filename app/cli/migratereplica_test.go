package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func TestMigrateAdoptAndDiscard(t *testing.T) {
	t.Parallel()
	source, target := migratetest.Connect(t, gatewaytest.Start(t)), migratetest.Connect(t, gatewaytest.Start(t))
	source.Create(t, "orders", 1)
	source.Create(t, "old", 1)
	_, err := target.Admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	require.NoError(t, err)
	step := func(line, wantOut, wantErr string) {
		t.Helper()
		out, err := migrateLine(t, line+" --to "+target.Addr, "")
		if require.Regexp(t, wantOut, out, line); wantErr == "" {
			require.NoError(t, err, line)
		} else {
			require.ErrorContains(t, err, wantErr, line)
		}
	}
	run := "run --offsets same --from " + source.Addr
	step("adopt alice", "^$", "no migration has been started")
	step(run, "2 mirrors", "")
	step("adopt", "^$", "migrate adopt needs the name of a user")
	step("adopt a*", "^adopted +alice\n$", "")
	step("discard old", "^$", "no run has seen that the source has deleted old; if that has just happened, try again")
	source.Delete(t, "old")
	step(run, "1 mirror", "")
	step("discard old old --json", `"action": ?"discarded",\s*"names": ?\[\s*"old"\s*\]`, "")
	step("discard old", "^$", "the target shows no copy of a topic old")
}
