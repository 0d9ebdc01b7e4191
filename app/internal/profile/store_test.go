package profile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAddressesAsAList(t *testing.T) {
	for _, bootstrap := range []string{" a:1,b:2", " [a:1, b:2]", "\n  - a:1\n  - b:2"} {
		p, err := decode([]byte("tls: true\nbootstrap:" + bootstrap))
		require.NoError(t, err)
		require.Equal(t, Profile{"tls": "true", Address: "a:1,b:2"}, p)
	}
}
