package main

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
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
