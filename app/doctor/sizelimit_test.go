package doctor_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestSizeLimitPreview(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	fill := func(topic, retention string, quarterMiBs int) {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": &retention}, topic)
		require.NoError(t, err)
		for range quarterMiBs {
			require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 256<<10)}).FirstErr())
		}
	}
	fill("clicks", "86400000", 24)
	fill("quiet", "86400000", 1)
	fill("history", "9223372036854775807", 12)
	preview := func(limit string) (text string) {
		for _, f := range doctor.Examine(t.Context(), doctor.Setup{Bootstrap: []string{addr}, SizeLimit: limit}) {
			if f.Check == "size limit" {
				text += fmt.Sprintf("%s: %s\n", f.Status, f.Text)
			}
		}
		return text
	}
	require.Empty(t, preview(""))
	require.Equal(t, "note: a limit of 8.0 MiB would delete about 1.5 MiB at once; the topics have 9.3 MiB, of which it spares 3.0 MiB\n"+
		"note: it takes the oldest records of the other topics above 819 KiB: clicks (6.0 MiB)\n", preview("8MiB"))
	require.Contains(t, preview("20MiB"), "would delete nothing yet")
	require.Contains(t, preview("2MiB"), "warn: storage.size_limit would not be met: too much is in")
	require.Contains(t, preview("1MiB"), "may be mistyped")
	require.Contains(t, preview("much"), "fail: ")
}
