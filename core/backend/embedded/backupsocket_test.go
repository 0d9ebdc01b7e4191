package embedded_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// boxWithSocket opens a store that offers backups. These tests use relative paths, because a temporary
// directory's can be too long for a socket.
func boxWithSocket(t *testing.T, dir string) (*box, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	b := &box{TB: t, cfg: withoutSync(), opts: embedded.Options{BackupFiles: 16, Log: zap.New(core)}}
	b.cfg.Dir = dir
	b.open()
	t.Cleanup(b.close)
	return b, logs
}

func requestBackup(b *box) *http.Response {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", archive.SocketPath(b.cfg.Dir))
	}}}
	response, err := client.Post("http://localhost"+archive.Route, "", nil)
	require.NoError(b, err)
	b.Cleanup(func() { response.Body.Close() })
	return response
}

func TestStalledBackupDelaysNeitherAReopenNorAStop(t *testing.T) {
	t.Chdir(t.TempDir())
	b, _ := boxWithSocket(t, "data")
	topicWithSegments(b, "t", 30) // more than a socket buffers
	stalled := requestBackup(b)

	second := requestBackup(b)
	_, err := io.Copy(io.Discard, second.Body)
	require.NoError(t, err)
	require.Equal(t, "another backup is running; if it was interrupted, it ends after 5 minutes without progress", second.Trailer.Get(archive.ErrorTrailer))

	require.NoError(t, b.store.Reopen())
	require.Error(t, checkArchive(stalled.Body))
	require.NoError(t, checkArchive(requestBackup(b).Body))

	stalled = requestBackup(b)
	b.close()
	require.Error(t, checkArchive(stalled.Body))
	require.NoDirExists(t, "data/control")
}

func TestSocketOfACrashIsReplacedByAPrivateOne(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("data/control", 0o755))
	require.NoError(t, os.WriteFile("data/control/socket", nil, 0o600))
	b, _ := boxWithSocket(t, "data")
	info, err := os.Stat("data/control")
	require.NoError(t, err)
	require.EqualValues(t, 0o700, info.Mode().Perm())
	require.NoError(t, checkArchive(requestBackup(b).Body))
}

func TestStoreStartsWithoutItsSocket(t *testing.T) {
	t.Chdir(t.TempDir())
	for dir, othersFile := range map[string]string{strings.Repeat("long", 30): "notes", "a": "control", "b": "control/notes"} {
		othersFile = filepath.Join(dir, othersFile)
		require.NoError(t, os.MkdirAll(filepath.Dir(othersFile), 0o700))
		require.NoError(t, os.WriteFile(othersFile, nil, 0o600))
		b, logs := boxWithSocket(t, dir)
		require.NoError(t, b.store.Healthy(t.Context()))
		b.close()
		require.Equal(t, 1, logs.FilterLevelExact(zap.InfoLevel).FilterMessageSnippet("storage backup is not available").Len())
		require.FileExists(t, othersFile)
	}
}
