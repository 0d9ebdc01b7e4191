package migration

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func TestConversionBetweenIggyFormats(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, byDefault, existing, want string
		offsets                         migrate.Offsets
	}{
		"same offsets":         {from: "record", byDefault: "record", offsets: migrate.Same, want: "batch"},
		"default of batch":     {from: "record", byDefault: "batch", offsets: migrate.Translated, want: "batch"},
		"default of record":    {from: "batch", byDefault: "record", offsets: migrate.Translated, want: "record"},
		"empty topic, batch":   {from: "record", byDefault: "record", existing: "batch", offsets: migrate.Translated, want: "batch"},
		"empty topic, records": {from: "batch", byDefault: "batch", existing: "record", offsets: migrate.Translated, want: "record"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			target := start(t, onIggy(t), gatewaytest.Config(func(cfg *app.Config) { cfg.Iggy.Format = c.byDefault }))
			p := ordersBetween(t, start(t, onIggy(t)), target, "iggy.format="+c.from)
			p.source.Commit(t, "billing", "orders", 0, 4)
			if p.options.Offsets = c.offsets; c.existing != "" {
				target.Create(t, "orders", 1, "iggy.format="+c.existing)
			}
			plan := p.plan()
			require.Equal(t, c.want, plan.Topics[0].Format)
			require.Contains(t, text(plan.Findings), map[string]string{"batch": "a native client reads whole Kafka batches", "record": "uncompressed"}[c.want])
			var printed []migrate.Finding
			summary, err := with(p, target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
				return m.Run(t.Context(), migrate.RunOptions{Found: func(f migrate.Finding) { printed = append(printed, f) }})
			})
			require.NoError(t, err)
			require.Empty(t, summary.Findings)
			require.Equal(t, c.offsets == migrate.Same, strings.Contains(text(printed), "Kafka consumers never get what it writes"))
			require.Equal(t, []string{"orders"}, p.mustFinish().Finished)
			require.Equal(t, c.want, topicconfig.FormatOf(target.Configs(t, "orders")))
			migratetest.RequireCopy(t, p.source, target, "orders", "billing")
		})
	}
}
