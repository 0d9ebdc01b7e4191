//go:build synctests

package tools

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// slowConn carries 1 Mbit/s, by the simulation's clock.
type slowConn struct{ net.Conn }

const (
	timePerByte = 8 * time.Microsecond
	stepBytes   = 16 << 10
)

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), stepBytes)])
	time.Sleep(time.Duration(n) * timePerByte)
	return n, err
}

func (c slowConn) Write(p []byte) (written int, _ error) {
	for part := range slices.Chunk(p, stepBytes) {
		time.Sleep(time.Duration(len(part)) * timePerByte)
		n, err := c.Conn.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func TestConsoleToolsFinishOnASlowLink(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		deployment := sim.New(t, sim.Spec{Embedded: true})
		gateway := deployment.Add()
		gateway.Start()
		dial := func(ctx context.Context, protocol, address string) (net.Conn, error) {
			conn, err := deployment.Clients.DialContext(ctx, protocol, address)
			return slowConn{conn}, err
		}
		run := func(name, flags, input string) (stderr string) {
			var out, errs strings.Builder
			require.NoError(t, byName[name].run(t.Context(), &call{
				args: strings.Fields(flags + " --topic orders -b " + gateway.Address()), flags: pflag.NewFlagSet(name, pflag.ContinueOnError),
				in: strings.NewReader(input), out: &out, errs: &errs, dialOnce: dial,
			}))
			return errs.String()
		}
		run("kafka-topics", "--create --partitions 4", "")
		line := strings.Repeat("x", 100_000) + "\n"
		require.Empty(t, run("kafka-console-producer", "", strings.Repeat(line, 200)))
		report := run("kafka-console-consumer", "--from-beginning --max-messages 200 --timeout-ms 120000", "")
		require.Equal(t, "Processed a total of 200 messages\n", report)
	})
}
