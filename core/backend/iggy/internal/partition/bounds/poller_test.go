package bounds

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// partialLists has ten topics, and marks the counts of t0 as partial.
type partialLists struct{ driver.Storage }

func (partialLists) Topics(context.Context, string) ([]driver.TopicInfo, error) {
	topics := make([]driver.TopicInfo, 10)
	for i := range topics {
		topics[i].Name, topics[i].PartialCounts = fmt.Sprint("t", i), i == 0
	}
	return topics, nil
}

func TestPartialCountsDoNotReplaceADescription(t *testing.T) {
	o := &Poller{Source: Source{Server: partialLists{}}, TopicCount: func(string) int { return 10 }}
	listed, err := o.list(t.Context(), "kafka", slices.Repeat([]*Stats{o.NewStats(driver.Topic{})}, 10))
	require.NoError(t, err)
	require.Len(t, listed, 9)
	require.NotContains(t, listed, "t0")
}
