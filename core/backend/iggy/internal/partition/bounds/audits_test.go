package bounds

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

func TestLineageWithAuditFixture(t *testing.T) {
	stored, err := json.Marshal(storedLineage{Lineage: logend.Lineage{Lost: true, FirstLost: 3}, Audit: &logstart.Audit{Begun: true, Position: 1}})
	require.NoError(t, err)
	require.JSONEq(t, `{"lost":true,"from":3,"audit":{"begun":true,"position":1}}`, string(stored))
}
