package backup

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/storage/archive"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var request = Request{Dir: "data", Progress: func(_, _ int64) {}}

// fakeGateway enters a new directory, and serves the socket of request there.
func fakeGateway(t *testing.T, respond func(http.ResponseWriter)) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("data/control", 0o700))
	listener, err := net.Listen("unix", archive.SocketPath("data"))
	require.NoError(t, err)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", archive.ErrorTrailer)
		respond(w)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
}

// announcing returns an empty archive whose manifest has a size.
func announcing(t *testing.T, size int64) []byte {
	var out bytes.Buffer
	w, err := archive.NewWriter(&out, archive.Manifest{Size: size})
	require.NoError(t, err)
	require.NoError(t, w.Finish())
	return out.Bytes()
}

func requireOnlyBackup(t *testing.T, want []byte) {
	names, err := filepath.Glob("backup*")
	require.NoError(t, err)
	require.Equal(t, []string{"backup.tar"}, names)
	got, err := os.ReadFile("backup.tar")
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestCompleteBackupReplacesTheFile(t *testing.T) {
	whole := announcing(t, 1)
	fakeGateway(t, func(w http.ResponseWriter) { w.Write(whole) })
	require.NoError(t, os.WriteFile("backup.tar", []byte("earlier"), 0o644))
	_, err := request.ToFile(t.Context(), "backup.tar")
	require.NoError(t, err)
	requireOnlyBackup(t, whole)
	info, err := os.Stat("backup.tar")
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode())
}

func TestFailedBackupKeepsTheEarlierFile(t *testing.T) {
	whole, huge := announcing(t, 1), announcing(t, 1<<60)
	for want, respond := range map[string]func(http.ResponseWriter){
		"see its log":             func(w http.ResponseWriter) { w.Write(whole[:1024]) },
		"checksum":                func(w http.ResponseWriter) { w.Write(bytes.Replace(whole, []byte(`"size":1`), []byte(`"size":2`), 1)) },
		"less than 2.0 GiB":       func(w http.ResponseWriter) { w.Write(huge) },
		"the gateway has stopped": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"failed: the reason": func(w http.ResponseWriter) {
			w.Write(whole[:1024])
			w.Header().Set(archive.ErrorTrailer, "the reason")
		},
	} {
		t.Run(want, func(t *testing.T) {
			fakeGateway(t, respond)
			require.NoError(t, os.WriteFile("backup.tar", []byte("earlier"), 0o600))
			_, err := request.ToFile(t.Context(), "backup.tar")
			require.ErrorContains(t, err, want)
			requireOnlyBackup(t, []byte("earlier"))
		})
	}
}

func TestSpaceIsCheckedAgainWhileWriting(t *testing.T) {
	fakeGateway(t, nil)
	file, err := os.Create("backup.tar")
	require.NoError(t, err)
	defer file.Close()
	out := newOutput(t.Context(), request, file)
	require.NoError(t, out.expect(2*stepSize))
	out.total = 1 << 60 // as if others had taken the space for the rest
	_, err = out.Write(make([]byte, stepSize))
	require.ErrorContains(t, err, "the store's own file system")
	require.NoError(t, newOutput(t.Context(), request, io.Discard).expect(1<<60))
}

func TestUnfitFilesAreRefused(t *testing.T) {
	fakeGateway(t, nil)
	require.NoError(t, os.Symlink("data/control", "link"))
	for path, want := range map[string]string{
		"data": "not a regular file", "link": "not a regular file", "missing/backup.tar": "cannot create missing/backup.tar",
		"data/LOCK": "inside the store's directory", "link/../LOCK": "inside the store's directory", "link/backup.tar": "inside the store's directory",
	} {
		_, err := request.ToFile(t.Context(), path)
		require.ErrorContains(t, err, want, path)
	}
}

func TestAdviceWithoutASocket(t *testing.T) {
	t.Chdir(t.TempDir())
	for dir, want := range map[string]string{"data": "no gateway serves backups", strings.Repeat("long", 30): "too long for a socket"} {
		_, err := Request{Dir: dir}.ToStream(t.Context(), io.Discard)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, copyInstead)
	}
}

func TestInterruptEndsABlockedWrite(t *testing.T) {
	whole := announcing(t, 1)
	fakeGateway(t, func(w http.ResponseWriter) { w.Write(whole) })
	ctx, interrupt := context.WithCancel(t.Context())
	stalled, pipe := io.Pipe()
	defer stalled.Close()
	go func() {
		stalled.Read(make([]byte, 1))
		interrupt()
	}()
	_, err := request.ToStream(ctx, pipe)
	require.ErrorIs(t, err, errInterrupted)
}
