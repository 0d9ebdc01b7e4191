package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The advice to move data names the right directory: storage.dir is not used with Iggy.
func TestMoved(t *testing.T) {
	t.Parallel()
	require.Equal(t, "storage.dir", dataLocation("/var/lib/gateway"))
	require.Equal(t, "the Iggy server's data directory", dataLocation("iggy://127.0.0.1:8090/kafka"))
}
