package migration

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/plugin"
)

// storingEarliest makes a gateway return -2 for every commit, as Kafka does after KafkaJS has reset a group.
func storingEarliest() gatewaytest.Option {
	return plugin.New("earliest", plugin.Around(func(ctx context.Context, _ handler.Call,
		_ *kmsg.OffsetFetchRequest, next plugin.Next[*kmsg.OffsetFetchResponse],
	) (*kmsg.OffsetFetchResponse, error) {
		resp, err := next(ctx)
		if err != nil {
			return nil, err
		}
		for _, group := range resp.Groups {
			for _, topic := range group.Topics {
				for i := range topic.Partitions {
					topic.Partitions[i].Offset = -2
				}
			}
		}
		return resp, nil
	}))
}

func TestResetToEarliestIsCopiedAsTheLogStart(t *testing.T) {
	t.Parallel()
	for offsets, want := range map[migrate.Offsets]int64{migrate.Same: 3, migrate.Translated: 0} {
		t.Run(fmt.Sprint(offsets), func(t *testing.T) {
			t.Parallel()
			p := ordersBetween(t, start(t, storingEarliest()), startTarget(t))
			p.options.Offsets = offsets
			p.source.Trim(t, "orders", 0, 3)
			p.source.Commit(t, "billing", "orders", 0, 8)
			require.Empty(t, p.run().Findings)
			require.Equal(t, want, p.target.Committed(t, "billing", "orders", 0).At)
			if offsets != migrate.Same {
				return
			}

			_, err := p.finish()
			require.NoError(t, err)
			p.source.Trim(t, "orders", 0, 5)
			require.Empty(t, p.status().Findings, "retention is no commit")
		})
	}
}
