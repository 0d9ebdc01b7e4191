package smallfile

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestWhiteSpaceInSecrets(t *testing.T) {
	for text, want := range map[string]struct{ line, whole, token string }{ // an empty line or token is refused
		"s":       {"s", "s", "s"},
		"s\r\n":   {"s", "s", "s"},
		"s\r":     {"s", "s", "s"},
		" s \t\n": {" s \t", " s \t", "s"},
		"s\n \n":  {"s", "s\n ", "s"},
		"a b\n":   {"a b", "a b", ""},
		"a\nb\n":  {"", "a\nb", ""},
		"\ns":     {"", "\ns", "s"},
		"\n":      {},
		"":        {},
	} {
		line, err := Line([]byte(text))
		require.Equal(t, want.line, line, "%q", text)
		require.Equal(t, want.line == "", err != nil, "%q", text)
		require.Equal(t, want.whole, string(Whole([]byte(text))), "%q", text)
		token, err := ReadToken(fileWith(t, "\ufeff"+text))
		require.Equal(t, want.token, token, "%q", text)
		require.Equal(t, want.token == "", err != nil, "%q", text)
	}
}

func FuzzLine(f *testing.F) {
	f.Add("secret \r\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		if line, err := Line([]byte(text)); err == nil {
			require.True(t, strings.HasPrefix(text, line))
			require.False(t, strings.ContainsAny(line, "\r\n"))
			require.Empty(t, strings.TrimSpace(text[len(line):]))
		}
	})
}

func TestReadCertPool(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler()) // only for its certificate
	server.Close()
	want := x509.NewCertPool()
	want.AddCert(server.Certificate())
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	pool, err := ReadCertPool(fileWith(t, "\ufeff  "+strings.ReplaceAll(text, "\n", "\r\n  ")))
	require.NoError(t, err)
	require.True(t, want.Equal(pool))

	for path, wantErr := range map[string]error{fileWith(t, "text"): ErrNoCertificate, t.TempDir(): errFolder} {
		pool, err := ReadCertPool(path)
		require.ErrorIs(t, err, wantErr)
		require.True(t, x509.NewCertPool().Equal(pool), "the pool must trust nothing")
	}
}
