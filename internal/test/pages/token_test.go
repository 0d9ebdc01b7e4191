package pages_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

func TestOlderIggysTokenIsReplacedOnlyByANewOne(t *testing.T) {
	for _, tool := range []string{"sh", "curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	blocks := pagetest.Read(t, repository.Path("docs/reference/older-iggy.md")).Blocks()
	at := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "/users/login") })
	require.NotEqual(t, -1, at)

	for name, c := range map[string]struct {
		status     int
		body, want string
	}{
		"created":  {http.StatusOK, `{"token": "new"}`, "new\n"},
		"refused":  {http.StatusUnauthorized, `{}`, "old\n"},
		"no token": {http.StatusOK, `{}`, "old\n"},
	} {
		t.Run(name, func(t *testing.T) {
			api := http.NewServeMux()
			api.HandleFunc("POST /users/login", func(w http.ResponseWriter, _ *http.Request) {
				_, _ = w.Write([]byte(`{"access_token": {"token": "session"}}`))
			})
			api.HandleFunc("POST /personal-access-tokens", func(w http.ResponseWriter, r *http.Request) {
				var token struct{ Name string }
				assert.NoError(t, json.NewDecoder(r.Body).Decode(&token))
				assert.Regexp(t, `^kafka-gateway-[\d-]{1,16}$`, token.Name, "Iggy needs a new name of at most 30 bytes")
				w.WriteHeader(c.status)
				_, _ = w.Write([]byte(c.body))
			})
			iggy := httptest.NewServer(api)
			defer iggy.Close()

			const documentedURL = "http://127.0.0.1:3000"
			require.Contains(t, blocks[at], documentedURL)
			shell := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(blocks[at], documentedURL, iggy.URL))
			shell.Dir = t.TempDir()
			shell.Env = append(os.Environ(), "no_proxy=127.0.0.1")
			shell.Stdin = strings.NewReader("password\n")
			file := filepath.Join(shell.Dir, "iggy.token")
			require.NoError(t, os.WriteFile(file, []byte("old\n"), 0o600))

			out, err := shell.CombinedOutput()
			require.Equal(t, name == "created", err == nil, "%v: %s", err, out)
			token, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, c.want, string(token))
		})
	}
}
