package cli

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPipedPasswordServesSeveralConnections(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	_, err = w.WriteString("secret\n")
	require.NoError(t, err)
	require.NoError(t, w.Close())
	for range 3 {
		password, _, err := readSecretFile("--password-file", fmt.Sprintf("/dev/fd/%d", r.Fd()))
		require.NoError(t, err)
		require.Equal(t, "secret", password)
	}
}
