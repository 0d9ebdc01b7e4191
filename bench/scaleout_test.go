package main

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// Connections share the bandwidth of a direction.
func TestRelayBandwidth(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	r, err := startRelay(t.Context(), server.Addr().String())
	require.NoError(t, err)
	defer r.close()
	const each = 20 * time.Millisecond
	r.setBandwidth(relayBurst / each.Seconds())

	for _, toServer := range []bool{true, false} {
		earliest := time.Now().Add(2 * each) // the first transfer is the burst
		for range 3 {
			from, err := net.Dial("tcp", r.address())
			require.NoError(t, err)
			to, err := server.Accept()
			require.NoError(t, err)
			if !toServer {
				from, to = to, from
			}
			go func() {
				_, _ = from.Write(make([]byte, relayBurst))
				from.Close()
			}()
			n, err := io.Copy(io.Discard, to)
			to.Close()
			require.NoError(t, err)
			require.EqualValues(t, relayBurst, n)
		}
		require.False(t, time.Now().Before(earliest)) // load can only make it later
	}
}

func TestLayoutIsBalanced(t *testing.T) {
	ids := []int32{1, 2, 3}
	require.True(t, layout{2, ids, nil}.balancedAmong(ids))
	require.True(t, layout{2, ids, []int32{1, 2, 3, 1}}.balancedAmong(ids))
	for name, l := range map[string]layout{
		"uneven":             {2, ids, []int32{1, 2, 2, 1}},
		"no leader":          {2, ids, []int32{1, 2, 3, -1}},
		"stopped leader":     {2, ids, []int32{1, 2, 3, 4}},
		"stopped controller": {4, ids, []int32{1, 2, 3}},
		"not listed yet":     {2, ids[:2], nil},
	} {
		require.False(t, l.balancedAmong(ids), name)
	}
}

func TestCapacityRatios(t *testing.T) {
	rep := newReport(nil, 1)
	one := transfer{100e6, 4 * time.Second, cpuTimes{1: 200 * time.Millisecond}}
	three := transfer{300e6, 5 * time.Second, cpuTimes{1: 180 * time.Millisecond, 2: 360 * time.Millisecond, 3: 180 * time.Millisecond}}
	putCapacity("produce", one, three, rep.sink(&target{name: capacityPart}))
	var out bytes.Buffer
	printMedians(&out, capacityPart, rep)
	for _, line := range []string{`produce, three to one +ratio +2.40`, `CPU, three to one +ratio +1.20`, `the busiest gateway +% +50.00`} {
		require.Regexp(t, line, out.String())
	}
}

func TestProbesCountTheirRecords(t *testing.T) {
	on := &target{addr: gatewaytest.Start(t)}
	topic, err := freshTopic(t.Context(), on, 2)
	require.NoError(t, err)
	defer topic.drop(t.Context())
	probes, err := probeDuring(t.Context(), on, topic, func() error { return nil })
	require.NoError(t, err)
	require.Positive(t, probes[1].longestPause)
	records := probes[0].records + probes[1].records
	require.NoError(t, checkStored(t.Context(), on, *topic, records))
	require.ErrorContains(t, checkStored(t.Context(), on, *topic, records+1), "but the topic has")
}

func TestScaleOutArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"requires -gateway": {"-iggy", "i"},
		"require -iggy":     {"-gateway", "g", "-only", "limits,outage"},
		"must be positive":  {"-gateway", "g", "-iggy", "i", "-link", "0"},
		"is not one of":     {"-only", "nonsense"},
		"no such file":      {"-gateway", t.TempDir() + "/absent", "-only", "limits"},
	} {
		require.ErrorContains(t, run(t.Context(), append([]string{scaleOutCommand}, args...)), want)
	}
}
