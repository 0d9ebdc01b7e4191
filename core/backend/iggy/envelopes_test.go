package iggy

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestEnvelopesAreCountedAndNamed(t *testing.T) {
	t.Parallel()
	b := newBox(t, iggytest.StandIn(t, iggytest.At(iggytest.ClusterVersion())))
	plain, wrapped := b.create("plain"), b.create("wrapped")
	b.insistOn(plain, recordtest.Values("a"))
	batch := by(1, 0, "fits", "empty key", "long key")
	batch.Records[1].Key, batch.Records[2].Key = []byte{}, make([]byte, 256)
	b.insistOn(wrapped, batch)
	b.insistOn(wrapped, batch) // a duplicate is not stored
	b.insistOn(wrapped, recordtest.Values("a"))
	require.NoError(t, testutil.CollectAndCompare(topicCollector{b.store.logs}, strings.NewReader(`
# HELP kafka_gateway_iggy_envelope_records_total Records stored in a binary envelope, because their key or headers do not fit Iggy's user headers. Native clients do not get their value as the payload.
# TYPE kafka_gateway_iggy_envelope_records_total counter
kafka_gateway_iggy_envelope_records_total{topic="wrapped"} 2
`)))

	require.Eventually(t, func() bool { return b.journalKeys(metastore.KeyEnvelopes) == 1 }, soon, time.Millisecond)
	b.reopen()
	require.Equal(t, "wrapped", b.advice("topics_with_envelopes"))
	require.NoError(t, b.store.DeleteTopic(t.Context(), wrapped.Topic))
	require.Zero(t, b.journalKeys(metastore.KeyEnvelopes))
}
