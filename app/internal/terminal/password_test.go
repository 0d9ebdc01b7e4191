package terminal

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPipedPasswordIsDecodedLikeAPasswordFile(t *testing.T) {
	for _, input := range []string{
		"pä ", "pä \n", "pä \r\n", "pä \r\r", "\ufeffpä \r\n", "\xff\xfep\x00\xe4\x00 \x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4\x00 ",
	} {
		password, err := ReadPassword(t.Context(), strings.NewReader(input), io.Discard)
		require.NoError(t, err, "%q", input)
		require.Equal(t, "pä ", password, "%q", input)
	}
}
