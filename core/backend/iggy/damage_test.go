package iggy

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestDamageStaysLocal(t *testing.T) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		server := start(t, iggytest.NoFsync())
		b := newBox(t, server, func(c *Config) { c.CacheBytes, c.Token = 0, iggytest.Token(t, server) })
		for _, format := range []string{"record", "batch"} {
			for damaged := range int64(3) {
				name := fmt.Sprint(format, damaged)
				value := func(i int64) string { return fmt.Sprintf("value %d of %s", i, name) }
				p := b.create(name, topicconfig.Format, format)
				for i := range int64(3) {
					b.insistOn(p, recordtest.Values(value(i), "second"))
				}
				server.(iggytest.CorruptibleServer).Corrupt(value(damaged))
				b.killGateway()
				for i := range int64(3) {
					if got, _, err := b.read(p, 2*i, 1); i == damaged {
						require.ErrorIs(t, err, backend.ErrUnreadable, name)
					} else {
						require.NoError(t, err, name)
						require.Equal(t, value(i), string(backendtest.Records(t, got)[0].Value))
					}
				}
				require.EqualValues(t, 1, b.store.logs.Damaged(), name)
				require.Eventually(t, func() bool { return b.advice("unreadable") != "" }, soon, 20*time.Millisecond)
				require.Regexp(t, fmt.Sprintf("^%s/0: offsets (%d to %d|from 4 on)$", name, 2*damaged, 2*damaged+1), b.advice("unreadable"))

				loss, err := b.store.AcceptLoss(t.Context(), p, "operator")
				require.NoError(t, err, name)
				require.True(t, loss.Unreadable && loss.From == 2*damaged, "%s: %+v", name, loss)
				require.GreaterOrEqual(t, b.insistOn(p, by(1, 0, "new")), int64(6), name)
				require.Len(t, b.readValues(p), 5, name)
				require.Zero(t, b.store.logs.Damaged(), name)
				require.Empty(t, b.advice("unreadable"), name)

				b.reopen()
				require.Len(t, b.readValues(p), 5, name)
				require.Zero(t, b.store.failedReads.Count(), "%s: an accepted loss raises no alert", name)
			}
		}
	})
}

func TestLossOfTheOnlyMessageIsNoticed(t *testing.T) {
	t.Parallel()
	for _, version := range []iggytest.Version{iggytest.V09, iggytest.V010} {
		for _, format := range []string{"record", "batch"} {
			for _, by := range []string{"a read", "a write", "the next gateway"} {
				t.Run(fmt.Sprintf("%s, %s, by %s", version, format, by), func(t *testing.T) {
					t.Parallel()
					server := iggytest.StandIn(t, iggytest.At(version))
					b := newBox(t, server, func(c *Config) { c.CacheBytes = 0 })
					p := b.create("orders", topicconfig.Format, format)
					b.insistOn(p, recordtest.Values("lost"))
					if by == "the next gateway" {
						b.close()
					}
					server.Kill()
					require.NoError(t, server.Lose(b.cfg.Stream, "orders", 0, 1))
					server.Start()
					if by == "the next gateway" {
						b.open()
					}
					require.Eventually(t, func() bool {
						if by == "a write" {
							return errors.Is(b.append(p, "refused").Err, backend.ErrStorage)
						}
						_, _, err := b.read(p, 0, 1)
						return errors.Is(err, backend.ErrStorage)
					}, soon, 20*time.Millisecond)

					loss, err := b.store.AcceptLoss(t.Context(), p, "operator")
					require.NoError(t, err)
					require.Equal(t, backend.Loss{To: 1, MaySkip: version == iggytest.V09 && format == "record"}, loss)
					got := b.consume(p, b.insistOn(p, recordtest.Values("new")), 1<<20)
					require.Len(t, got, 1)
					require.Equal(t, "new", string(got[0].Value))
				})
			}
		}
	}
}

func TestDoctorNamesPartitionsThatHaveLostRecords(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	b := newBox(t, server)
	p := b.create("orders")
	for range 3 {
		b.insistOn(p, recordtest.Values("v"))
	}
	b.close()
	require.NoError(t, server.Lose(b.cfg.Stream, "orders", 0, 1))
	b.open()
	_, err := b.store.Bounds(t.Context(), p)
	require.ErrorIs(t, err, backend.ErrStorage)
	require.Equal(t, "orders/0", b.advice("refused"))
}
