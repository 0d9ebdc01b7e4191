//go:build unix

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSignalsEndACommandThatWaitsForInput(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		args    []string
		signals []os.Signal
	}{
		{[]string{"offsets", "import"}, []os.Signal{os.Interrupt}},
		{[]string{"config", "--config"}, []os.Signal{os.Interrupt, syscall.SIGTERM}}, // two of one kind may arrive as one
	} {
		pipe := filepath.Join(t.TempDir(), "pipe")
		require.NoError(t, syscall.Mkfifo(pipe, 0o600))
		c := command(t, append(test.args, pipe)...)
		require.NoError(t, c.Start())
		writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the command has opened the pipe
		require.NoError(t, err)
		for _, s := range test.signals {
			require.NoError(t, c.Process.Signal(s))
		}
		require.EqualError(t, c.Wait(), "exit status 1", test.args)
		require.NoError(t, writer.Close())
	}
}
