//go:build clients

package migration

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/replication/migrate/salvage"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

func TestReplicaOfKafka(t *testing.T) {
	kafka := startKafka(t)
	migratetest.FillShop(t, kafka.Side)
	kafka.Create(t, "events", 1)
	status, err := replicastatus.Ask(t.Context(), kafka.NewClient(t))
	require.NoError(t, err)
	require.Nil(t, status, "Kafka ignores the tagged field")

	replica := startGateway(t, "--storage.dir="+t.TempDir(), "--replica.source="+kafka.Addr)
	pair, client := move{t: t, source: kafka, target: replica}, replica.NewClient(t)
	for round, crash := range slices.Concat(replica.crashes, kafka.crashes) {
		crash()
		kafka.Produce(t, migratetest.Numbered("events", 0, 10*round, 10)...)
		produced := time.Now()
		migratetest.Await(t, "the copy", func() bool {
			status, err := replicastatus.Ask(t.Context(), client)
			return err == nil && status.Healthy() && status.Commits.After(produced) &&
				!slices.ContainsFunc(status.Mirrors, func(m replicastatus.Mirror) bool { return !m.Complete.After(produced) })
		})
		do[migrate.Verification](pair, "verify")
	}
	do[migrate.Promotion](pair, "promote")
	kafka.Produce(t, migratetest.Numbered("events", 0, 100, 3)...)
	saved := do[salvage.Result](pair, "save", t.TempDir()+"/lost")
	require.Equal(t, []salvage.Topic{{Name: "events", Records: 3}}, slices.DeleteFunc(saved.Topics, func(t salvage.Topic) bool { return t.Records == 0 }))
}
