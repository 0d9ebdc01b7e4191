package iggy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlushSettingsAreLogged(t *testing.T) {
	t.Parallel()
	f := newFakes(t)
	f.create("ledger", 1, "flush.messages", "1")
	later := f.create("later", 1)
	f.create("plain", 1)
	require.NoError(t, f.AlterTopic(t.Context(), later.ID, func(map[string]string) (map[string]string, error) {
		return map[string]string{"flush.ms": "100"}, nil
	}))
	f.restart()
	var named []string
	for _, line := range f.logs.FilterMessageSnippet("flush.messages and flush.ms have no effect").All() {
		named = append(named, fmt.Sprint(line.ContextMap()["topics"]))
	}
	require.Len(t, named, 3)
	require.Equal(t, []string{"[ledger]", "[later]"}, named[:2])
	require.Contains(t, []string{"[ledger later]", "[later ledger]"}, named[2], "at the next start")
}
