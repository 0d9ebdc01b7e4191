package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJobOfAMisspeltTopicIsRefused(t *testing.T) {
	t.Parallel()
	q := newJobQueue(t)
	q.reject(1)
	for _, line := range []string{"groups retry workers --job jbos:0:1", "groups drop workers --job jbos:0:1 --execute"} {
		_, notes := q.run(line)
		require.Contains(t, notes, "jbos:0:1: there is no topic jbos", line)
	}
}
