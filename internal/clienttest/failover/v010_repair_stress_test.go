//go:build stress && clients && linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/machinetest"
)

// TestStressRestartsAfterDeletions tests scripts/repair-iggy-0.10.sh on the production files. In each of KAFKA_GATEWAY_TEST_ROUNDS
// (default 10), logs fill segments, lose them during a rest, and get more records. Then Iggy restarts.
func TestStressRestartsAfterDeletions(t *testing.T) {
	run := func(t *testing.T, programs machinetest.Programs, check func(error)) {
		machinetest.Run(t, machinetest.Subnet, func(n *machinetest.Network) {
			d := newDeletions(site{machinetest.StartSingle(n, programs, "IGGY_DATA_MAINTENANCE_MESSAGES_INTERVAL=1s"), t})
			check(d.run(int(setting(t, "KAFKA_GATEWAY_TEST_ROUNDS", 10)))) // #nosec G115 -- a small number
		})
	}
	t.Run("with the script", func(t *testing.T) {
		run(t, machinetest.FindPrograms(t), func(err error) { require.NoError(t, err) })
	})
	t.Run("without it", func(t *testing.T) {
		programs := machinetest.FindPrograms(t)
		require.NoError(t, os.Truncate(programs.Path("repair-iggy-0.10.sh"), 0))
		run(t, programs, func(err error) {
			t.Log(err)
			require.True(t, errors.Is(err, errIggyExited) || errors.Is(err, errLost))
		})
	})
}

var (
	errIggyExited = errors.New("the server has exited")
	errLost       = errors.New("records are lost")
)

const (
	shortRetention = 20 * time.Second
	segmentSize    = 1 << 20
	// Two large records fill a segment.
	largeRecord, smallRecord = 600_000, 100
	logsPerTopic             = 3
)

// restarts end with Iggy and the gateway started.
var restarts = []struct {
	name string
	do   func(*machinetest.Host)
}{
	{"SIGTERM of Iggy", func(h *machinetest.Host) { h.Iggy.Terminate(); h.Iggy.Start() }},
	{"kill -9 of Iggy", func(h *machinetest.Host) { h.Iggy.Kill(); h.Iggy.Start() }},
	{"SIGTERM of both", func(h *machinetest.Host) { h.Gateway.Terminate(); h.Iggy.Terminate(); h.PowerOn() }},
	{"kill -9 of both", func(h *machinetest.Host) { h.Gateway.Kill(); h.Iggy.Kill(); h.PowerOn() }},
	{"power failure", func(h *machinetest.Host) { h.PowerOff(); h.PowerOn() }},
}

// deletions has a topic for each way in which Iggy deletes segments.
type deletions struct {
	site
	client *kgo.Client
	random *rand.Rand
	logs   []*shortLog
	table  *rewrittenTable
}

// shortLog is a partition whose records have the numbers 1, 2, 3 and so on.
type shortLog struct {
	topic     string
	partition int32
	sent      []time.Time
	deleted   int   // the number of the last record that DeleteRecords has removed
	start     int64 // the highest log start offset so far
}

const trimmedTopic, nativeTopic = "trimmed", "native"

func newDeletions(s site) *deletions {
	d := &deletions{
		site: s, client: s.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner())), table: s.createTable(),
		random: rand.New(rand.NewPCG(setting(s.t, "KAFKA_GATEWAY_TEST_SEED", 1), 0)),
	}
	segments, expiry := fmt.Sprint("segment.bytes=", segmentSize), fmt.Sprint("retention.ms=", shortRetention.Milliseconds())
	s.createTopic("record", logsPerTopic, segments, expiry, "iggy.format=record")
	s.createTopic("batch", logsPerTopic, segments, expiry, "iggy.format=batch")
	s.createTopic(trimmedTopic, logsPerTopic, segments)
	root := s.Root()
	defer root.Close()
	_, err := root.CreateTopic(s.t.Context(), named("kafka"), nativeTopic, &iggcon.TopicOptions{
		PartitionsCount: new(uint32(logsPerTopic)), Durability: new(iggcon.DurabilityPersisted),
		SegmentSize: new(uint64(segmentSize)), MessageExpiry: new(iggcon.Duration(shortRetention.Microseconds())),
	})
	require.NoError(s.t, err)
	s.Await("topics", "describe", nativeTopic)
	for _, topic := range []string{"record", "batch", trimmedTopic, nativeTopic} {
		for partition := range int32(logsPerTopic) {
			d.logs = append(d.logs, &shortLog{topic: topic, partition: partition})
		}
	}
	return d
}

func named(name string) iggcon.Identifier {
	id, _ := iggcon.NewIdentifier(name) // it fails only for an empty or a long name
	return id
}

func (d *deletions) run(rounds int) error {
	for round := range rounds {
		if err := d.whileIggyRuns(d.fillAndDelete); err != nil {
			return err
		}
		restart := restarts[round%len(restarts)]
		d.t.Logf("%s %s", time.Now().Format(time.TimeOnly), restart.name)
		restart.do(d.Hosts[0])
		if err := d.whileIggyRuns(d.verify); err != nil {
			return err
		}
	}
	d.table.requireRewritten()
	return nil
}

func (d *deletions) whileIggyRuns(step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), timeout)
	defer cancel()
	done := make(chan error)
	go func() { done <- step(ctx) }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(100 * time.Millisecond):
		}
		if !d.Hosts[0].Iggy.Running() {
			cancel()
			return errors.Join(errIggyExited, <-done)
		}
	}
}

// fillAndDelete often ends a segment with a log's last record, which is when Iggy's checkpoint lies there.
func (d *deletions) fillAndDelete(ctx context.Context) error {
	if err := d.write(ctx, largeRecord, 5); err != nil {
		return err
	}
	if err := d.table.update(ctx, 600); err != nil {
		return err
	}
	if err := d.trim(ctx); err != nil {
		return err
	}
	time.Sleep(shortRetention + time.Duration(d.random.Int64N(int64(10*time.Second))))
	if err := d.table.update(ctx, 10); err != nil {
		return err
	}
	return d.write(ctx, smallRecord, 3)
}

// write sends at least one record to each log, one at a time.
func (d *deletions) write(ctx context.Context, size, most int) error {
	native := d.Root()
	defer native.Close()
	for _, l := range d.logs {
		for range 1 + d.random.IntN(most) {
			l.sent = append(l.sent, time.Now())
			if err := d.send(ctx, native, l, numbered(len(l.sent), size)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *deletions) send(ctx context.Context, native iggcon.Client, l *shortLog, value []byte) error {
	if l.topic != nativeTopic {
		return produce(ctx, d.client, &kgo.Record{Topic: l.topic, Partition: l.partition, Value: value})
	}
	message, err := iggcon.NewIggyMessage(value)
	if err != nil {
		return err
	}
	_, err = native.SendMessages(ctx, named("kafka"), named(l.topic), iggcon.PartitionId(uint32(l.partition)), []iggcon.IggyMessage{message}) // #nosec G115 -- not negative
	return err
}

// trim deletes all records of the topic trimmed.
func (d *deletions) trim(ctx context.Context) error {
	var ends kadm.Offsets
	for _, l := range d.logs {
		if l.topic == trimmedTopic {
			ends.AddOffset(l.topic, l.partition, -1, -1)
			l.deleted = len(l.sent)
		}
	}
	deleted, err := kadm.NewClient(d.client).DeleteRecords(ctx, ends)
	return errors.Join(err, deleted.Error())
}

// verify writes once more, which ends a server that has ignored records, and reads all logs.
func (d *deletions) verify(ctx context.Context) error {
	if err := d.write(ctx, smallRecord, 1); err != nil {
		return err
	}
	for _, l := range d.logs {
		if err := d.verifyLog(ctx, l); err != nil {
			return err
		}
	}
	return d.table.verify(ctx)
}

func (d *deletions) verifyLog(ctx context.Context, l *shortLog) error {
	client := d.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.topic: {l.partition: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	for previous := 0; previous < len(l.sent) && !l.expired(len(l.sent)); {
		polling, cancel := context.WithTimeout(ctx, time.Second)
		fetches := client.PollFetches(polling)
		cancel()
		for r := range fetches.RecordsAll() {
			if err := l.check(r, previous); err != nil {
				return fmt.Errorf("%s/%d at offset %d: %w", l.topic, l.partition, r.Offset, err)
			}
			previous = numberOf(r)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %s/%d ends with record %d of %d", errLost, l.topic, l.partition, previous, len(l.sent))
		}
	}
	return nil
}

func (l *shortLog) expired(number int) bool {
	return l.topic != trimmedTopic && time.Since(l.sent[number-1]) > shortRetention
}

// check takes the number of the record that was read before, or 0.
func (l *shortLog) check(r *kgo.Record, previous int) error {
	number := numberOf(r)
	if number <= max(previous, l.deleted) || r.Offset < l.start {
		return fmt.Errorf("record %d has returned", number)
	}
	if missing := number - 1; missing > max(previous, l.deleted) && !l.expired(missing) {
		return fmt.Errorf("%w: record %d follows record %d", errLost, number, previous)
	}
	if previous == 0 {
		l.start = r.Offset
	}
	return nil
}
