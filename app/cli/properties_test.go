package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPropertiesWithoutLineEndsShowNoPassword(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "client.properties")
	for _, name := range quotedProperties {
		for _, rest := range []string{" sasl.password=hunter2", "ssl.key.password = hunter2", ` sasl.jaas.config=M required password="hunter2";`} {
			require.NoError(t, os.WriteFile(path, []byte(name+"=x"+rest), 0o600))
			_, err := readProperties(path)
			require.EqualError(t, err, name+": its value contains another property; put each property on a line of its own")
		}
	}
}
