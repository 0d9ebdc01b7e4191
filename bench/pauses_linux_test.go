//go:build stress

package main

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/machinetest"
)

const pausesTopic = "pauses"

// writers are producers with their default settings. Each writes to every partition at the writeInterval.
type writers struct {
	b           *testing.B
	admin       *kadm.Client
	java, franz *pauses
}

func startWriters(b *testing.B, o machinetest.Operator, addresses []string, classPath string) writers {
	w := writers{b, kadm.NewClient(newMachineClient(b, o, addresses)), &pauses{}, &pauses{}}
	_, err := w.admin.CreateTopic(b.Context(), sharedPartitions, 3, nil, pausesTopic)
	require.NoError(b, err)
	var running sync.WaitGroup
	b.Cleanup(running.Wait)

	client := newMachineClient(b, o, addresses, kgo.DefaultProduceTopic(pausesTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	running.Go(func() {
		for wait(b.Context(), writeInterval) {
			for partition := range int32(sharedPartitions) {
				client.Produce(b.Context(), &kgo.Record{Partition: partition, Value: []byte("x")}, func(r *kgo.Record, err error) {
					if err == nil {
						w.franz.acknowledge(int(r.Partition))
					}
				})
			}
		}
	})

	args := []string{"-cp", classPath, "Pauses.java", pausesTopic, strconv.Itoa(sharedPartitions), fmt.Sprint(writeInterval.Milliseconds())}
	java := exec.CommandContext(b.Context(), "java", slices.Concat(args, o.Properties(), []string{"bootstrap.servers=" + strings.Join(addresses, ",")})...) // #nosec G204 -- bench's own program
	output, err := java.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, java.Start())
	running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if partition, err := strconv.Atoi(lines.Text()); err == nil {
				w.java.acknowledge(partition)
			}
		}
		_ = java.Wait()
	})
	return w
}

// measure prints the longest pause of any partition, with a fault on each machine in turn. The fault is healed once all write again.
func (w writers) measure(name string, breaks, heals func(machine int), caughtUp func()) {
	var java, franz []string
	for machine := range 3 {
		caughtUp()
		w.awaitSteadyWrites()
		w.java.takeLongest()
		w.franz.takeLongest()
		breaks(machine)
		w.awaitSteadyWrites()
		java = append(java, fmt.Sprintf("%.1f", w.java.takeLongest().Seconds()))
		franz = append(franz, fmt.Sprintf("%.1f", w.franz.takeLongest().Seconds()))
		heals(machine)
	}
	fmt.Printf("%s, %s: Java %v s, franz-go %v s\n", w.b.Name(), name, java, franz)
}

// awaitSteadyWrites waits until no partition has paused for the settleTime, because a fault can cause a second pause.
func (w writers) awaitSteadyWrites() {
	time.Sleep(settleTime)
	require.Eventually(w.b, func() bool { return w.java.steady() && w.franz.steady() }, machinetest.Timeout, writeInterval)
}

// pauses measures the times between the acknowledgements of each partition.
type pauses struct {
	mu       sync.Mutex
	latest   [sharedPartitions]time.Time
	longest  time.Duration
	lastLong time.Time // when the latest pause of over longPause has ended
}

const longPause = time.Second

func (p *pauses) acknowledge(partition int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	pause := now.Sub(p.latest[partition])
	p.latest[partition] = now
	p.longest = max(p.longest, pause)
	if pause > longPause {
		p.lastLong = now
	}
}

func (p *pauses) steady() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := slices.MinFunc(p.latest[:], time.Time.Compare)
	return time.Since(oldest) < longPause && time.Since(p.lastLong) > settleTime
}

func (p *pauses) takeLongest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.longest
	p.longest = 0
	return longest
}
