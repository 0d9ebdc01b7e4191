package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

func command(t *testing.T, args ...string) *exec.Cmd {
	c := exec.CommandContext(t.Context(), os.Args[0], args...)
	c.Env = append(processtest.Environ(t), role+"=gateway")
	return c
}

func TestConsumerLeavesItsGroupWhenThePipeCloses(t *testing.T) {
	t.Parallel()
	bootstrap := "--bootstrap=" + gatewaytest.Start(t)
	produce := func() {
		c := command(t, "produce", "orders", "--allow-auto-topic-creation", bootstrap)
		c.Stdin = strings.NewReader("hello\n")
		require.NoError(t, c.Run())
	}
	produce()
	consumer := command(t, "consume", "orders", "--group=billing", bootstrap)
	out, err := consumer.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, consumer.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.NoError(t, out.Close())
	produce()
	require.NoError(t, consumer.Wait())

	described, err := command(t, "groups", "describe", "billing", "--json", bootstrap).Output()
	require.NoError(t, err)
	require.Contains(t, string(described), `"members": []`)
	require.Contains(t, string(described), `"committed": 1,`, "the second record was not printed")
}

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
