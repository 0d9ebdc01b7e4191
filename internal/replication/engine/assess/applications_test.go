package assess

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

func TestApplicationsWithTheirOwnOffsetsAreNamed(t *testing.T) {
	s := &observe.Snapshot{}
	for _, name := range []string{"orders", "control-iceberg", "east.checkpoints.internal", "connect-offsets"} {
		s.Topics = append(s.Topics, &observe.Topic{Name: name})
	}
	for _, name := range []string{"billing", "connect-lake", "connect-lake-coord", "spark-kafka-source-1", "kafka-supervisor-x", "materialize-1"} {
		s.Groups = append(s.Groups, &observe.Group{Name: name})
	}
	want := map[string]string{
		OffsetsSubject:    "applications that store offsets outside Kafka will break",
		"control-iceberg": "Iceberg", "group connect-lake-coord": "Iceberg", "group connect-lake": "a sink connector",
		"east.checkpoints.internal": "MirrorMaker 2", "group spark-kafka-source-1": "Spark",
		"group kafka-supervisor-x": "Druid", "group materialize-1": "Materialize",
	}
	var translated, same Findings
	ReportOwnOffsets(s, &translated)
	require.Len(t, translated.Sorted(), len(want))
	for _, f := range translated.Sorted() {
		require.Contains(t, want, f.Subject)
		require.Contains(t, f.Message, want[f.Subject])
	}
	s.SameOffsets = true
	ReportOwnOffsets(s, &same)
	require.Empty(t, same.Sorted())
}
