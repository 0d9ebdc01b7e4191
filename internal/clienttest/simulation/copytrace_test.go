//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/iolock"
	"github.com/iggykafka/gateway/plugin"
)

// TestCopyTraces pins what migrate fetches, writes and stores, and in which order. A file's directory names the mode.
//
// The command "run" is a run that ends. "follow" starts one that follows, unless there is one, and watches it for
// 20 seconds. The lines below a command happen first. Each topic has one partition.
//
//	create TOPIC [CONFIG=VALUE...]    write TOPIC KEY=VALUE|KEY...    trim TOPIC OFFSET    commit TOPIC OFFSET
//	begin TOPIC, end                  a transaction with one record
//	offline TOPIC, online TOPIC       on the source
//	backup, restore, restart          the source
//	intrude TOPIC                     another producer writes to the target
//	lose request|response             of the next write of records
//	stop                              the run that follows
//	sleep DURATION
func TestCopyTraces(t *testing.T) {
	datadriven.Walk(t, "testdata/traces", func(t *testing.T, path string) {
		sim.Run(t, func(t *testing.T) {
			s := newCopyStory(t, migrate.Offsets(filepath.Base(filepath.Dir(path))))
			defer s.stopFollowing()
			datadriven.RunTest(t, path, s.step)
		})
	})
}

// copyStory is the two gateways of one file.
type copyStory struct {
	*sim.Deployment
	t              *testing.T
	options        migrate.Options
	source, target *replicaSide
	tracer         *copyTracer
	restore        func()
	online         func()
	transaction    *rawProducer
	// progress and stop are those of the run that follows, or nil.
	progress *migrate.Progress
	stop     func()
}

func newCopyStory(t *testing.T, mode migrate.Offsets) *copyStory {
	s := &copyStory{t: t, options: migrate.Options{Offsets: mode, CheckpointTopics: []string{"positions"}}}
	s.Deployment = sim.New(t, sim.Spec{Embedded: true, Log: io.Discard, Configure: func(c *app.Config) {
		c.Groups.Coordinator, c.Storage.Compaction.Interval = "durable", 5*time.Second
		c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true
	}})
	s.tracer = &copyTracer{lines: map[string][]string{}, stored: map[string]string{}}
	s.source, s.target = s.addSide("source"), s.addSide("target")
	client := s.Client(kgo.SeedBrokers(s.target.Address()))
	defer client.Close()
	reader, err := pair.New(nil, client, pair.Options{})
	require.NoError(t, err)
	t.Cleanup(reader.Close)
	s.tracer.reader = reader
	return s
}

func (s *copyStory) addSide(name string) (side *replicaSide) {
	g := s.Add()
	side = newReplicaSide(s.t, name, g, new(atomic.Pointer[requestTrap]))
	g.Modules = append(g.Modules, plugin.New("trace", plugin.Concurrent, plugin.ShareGroups, plugin.AroundAll(
		func(ctx context.Context, call handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
			if call.Host != "/"+replicatorIP.String() {
				return next(ctx)
			}
			return s.tracer.handle(ctx, side, req, next)
		})))
	g.Config.Mirror.ExemptPlugins = append(g.Config.Mirror.ExemptPlugins, "trace")
	s.boot(side)
	return side
}

func (s *copyStory) boot(side *replicaSide) {
	side.Start()
	s.Await("the "+side.name, side.up)
}

func (s *copyStory) step(t *testing.T, d *datadriven.TestData) string {
	heal := s.Network.Cut(replicatorIP, s.source.IP) // so that a run sees all changes at once
	time.Sleep(time.Second)
	for line := range strings.Lines(d.Input) {
		words := strings.Fields(line)
		s.change(words[0], words[1:])
	}
	heal()
	if d.Cmd == "run" {
		summary, err := s.run(t.Context(), migrate.RunOptions{})
		require.NotNil(t, summary, "%v", err)
		return s.tracer.take() + describeOutcome(summary.Records, summary.Findings)
	}
	require.Equal(t, "follow", d.Cmd)
	if s.stop == nil {
		s.follow()
	}
	time.Sleep(20 * time.Second)
	return s.tracer.take() + describeOutcome(s.progress.Records.Load(), s.progress.Verdict.Load().Findings)
}

func describeOutcome(records int64, findings []migrate.Finding) string {
	text := fmt.Sprintf("the run has copied %d records\n", records)
	for _, f := range findings {
		if migrate.HasErrors([]migrate.Finding{f}) {
			text += fmt.Sprintf("error: %s: %s\n", f.Subject, f.Message)
		}
	}
	return text
}

func (s *copyStory) run(ctx context.Context, o migrate.RunOptions) (*migrate.Summary, error) {
	dialer := kgo.Dialer(s.Network.Process(replicatorIP).DialContext)
	source, target := s.Client(dialer, kgo.SeedBrokers(s.source.Address())), s.Client(dialer, kgo.SeedBrokers(s.target.Address()))
	defer source.Close()
	defer target.Close()
	m, err := migrate.New(source, target, s.options)
	if err != nil {
		return nil, err
	}
	defer m.Close()
	return m.Run(ctx, o)
}

func (s *copyStory) follow() {
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan struct{})
	s.progress = &migrate.Progress{}
	s.stop = func() {
		cancel()
		<-ended
	}
	go func() {
		defer close(ended)
		if _, err := s.run(ctx, migrate.RunOptions{Follow: true, Progress: s.progress}); ctx.Err() == nil {
			s.t.Errorf("the run has ended by itself: %v", err)
		}
	}()
}

func (s *copyStory) stopFollowing() {
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

func (s *copyStory) change(verb string, args []string) {
	var at place
	if len(args) > 0 {
		at.topic = args[0]
	}
	offset := func() int64 {
		n, err := strconv.ParseInt(args[1], 10, 64)
		require.NoError(s.t, err)
		return n
	}
	switch verb {
	case "create":
		configs := map[string]string{}
		for _, r := range recordsFrom(args[1:]...) {
			configs[string(r.Key)] = string(r.Value)
		}
		s.source.createTopic(replicaTopic{at.topic, 1, configs})
	case "write":
		require.NoError(s.t, s.source.produce(nil, at, recordsFrom(args[1:]...)...))
	case "intrude":
		require.NoError(s.t, s.target.produce(nil, at, recordsFrom("foreign=1")...))
	case "trim":
		partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset()}}
		ask[*kmsg.DeleteRecordsResponse](s.source, 1, &kmsg.DeleteRecordsRequest{
			Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: at.topic, Partitions: partitions}}, TimeoutMillis: 60_000,
		})
	case "commit":
		s.source.commit("billing", at, offset())
	case "begin":
		s.begin(at)
	case "end":
		p := s.transaction
		ask[*kmsg.EndTxnResponse](s.source, 2, &kmsg.EndTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: true})
	case "offline":
		s.online = s.source.setOffline(at, true)
	case "online":
		s.online()
	case "backup":
		s.source.Stop()
		s.restore = s.source.Backup()
		s.boot(s.source)
	case "restore":
		s.restore()
		s.boot(s.source)
	case "restart":
		s.source.Stop()
		s.boot(s.source)
	case "lose":
		s.tracer.lose.Store(&args[0])
	case "stop":
		s.stopFollowing()
	case "sleep":
		d, err := time.ParseDuration(args[0])
		require.NoError(s.t, err)
		time.Sleep(d)
	default:
		s.t.Fatalf("unknown change %q", verb)
	}
}

func (s *copyStory) begin(at place) {
	id := new("payments")
	p := ask[*kmsg.InitProducerIDResponse](s.source, 2, &kmsg.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMillis: 600_000})
	s.transaction = &rawProducer{id, p.ProducerID, p.ProducerEpoch, map[place]int32{}}
	ask[*kmsg.AddPartitionsToTxnResponse](s.source, 2, &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: *id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: at.topic, Partitions: []int32{0}}},
	})
	require.NoError(s.t, s.source.produce(s.transaction, at, recordsFrom("paid=1")...))
}

// recordsFrom takes a key without a value for a tombstone.
func recordsFrom(words ...string) (records []recordtest.Record) {
	for _, word := range words {
		key, value, hasValue := strings.Cut(word, "=")
		r := recordtest.Record{Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		records = append(records, r)
	}
	return records
}

// copyTracer notes the requests of a run by topic. It leaves out what depends on timing: polls, and repetitions.
type copyTracer struct {
	// lose is "request" or "response" until the next write of records has lost it.
	lose atomic.Pointer[string]

	mu     iolock.Mutex
	reader *pair.Pair // of the state topic
	lines  map[string][]string
	stored map[string]string
}

func (c *copyTracer) handle(ctx context.Context, side *replicaSide, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	nameOf := func(name string, id [16]byte) string {
		if b := side.Backend(); name == "" && b != nil {
			found, _ := b.TopicByID(ctx, uuid.UUID(id))
			return found.Name
		}
		return name
	}
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		resp, err := next(ctx)
		if fetched, ok := resp.(*kmsg.FetchResponse); ok && len(fetched.Topics) == 1 {
			t := req.Topics[0]
			c.noteFetch(nameOf(t.Topic, t.TopicID), t.Partitions[0], fetched.Topics[0].Partitions[0])
		}
		return resp, err
	case *kmsg.OffsetForLeaderEpochRequest:
		c.note(req.Topics[0].Topic, "ask where the last leader epoch ended")
	case *kmsg.OffsetCommitRequest:
		for _, t := range req.Topics {
			c.note(nameOf(t.Topic, t.TopicID), fmt.Sprint("commit ", t.Partitions[0].Offset))
		}
	case *mirror.ImportRequest:
		for _, p := range req.Partitions {
			if len(p.Batches) > 0 {
				return c.write(ctx, nameOf("", p.TopicID), fmt.Sprintf("import %d bytes at %d", len(p.Batches), p.ExpectedEnd), next)
			}
			if p.LogStart > 0 {
				c.note(nameOf("", p.TopicID), fmt.Sprint("trim to ", p.LogStart))
			}
		}
	case *kmsg.ProduceRequest:
		t := req.Topics[0]
		if topic := nameOf(t.Topic, t.TopicID); topic != migrate.DefaultStateTopic {
			return c.write(ctx, topic, "produce", next)
		}
		defer c.noteState(ctx)
	}
	return next(ctx)
}

func (c *copyTracer) noteFetch(topic string, asked kmsg.FetchRequestTopicPartition, got kmsg.FetchResponseTopicPartition) {
	switch {
	case asked.CurrentLeaderEpoch < 0: // a comparison
	case got.ErrorCode == kerr.OffsetOutOfRange.Code:
		c.note(topic, fmt.Sprintf("fetch from %d: out of range", asked.FetchOffset))
	case got.ErrorCode == 0 && asked.FetchOffset < got.LastStableOffset:
		c.note(topic, fmt.Sprintf("fetch from %d: stable up to %d", asked.FetchOffset, got.LastStableOffset))
	}
}

// write loses a request or a response by closing the connection.
func (c *copyTracer) write(ctx context.Context, topic, line string, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	lost := c.lose.Swap(nil)
	if lost == nil {
		c.note(topic, line)
		return next(ctx)
	}
	c.note(topic, line+": the "+*lost+" is lost")
	if *lost == "response" {
		_, _ = next(ctx)
	}
	return nil, io.ErrClosedPipe
}

func (c *copyTracer) note(topic, line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines[topic] = append(c.lines[topic], line)
}

// noteState notes the partitions whose stored state has changed.
func (c *copyTracer) noteState(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.reader.ReadTarget(ctx); err != nil {
		return // the run is being stopped
	}
	for name, t := range c.reader.State().Topics {
		for _, p := range t.Partitions {
			line := fmt.Sprintf("store next=%d end=%d pending=%d deleted=%d purged=%d keys-unknown=%t stale=%t stopped=%t",
				p.SourcePosition, p.TargetEnd, len(p.PendingBatches), p.DeletedBeforeCopy, t.PurgedCount(0), p.KeysUnknown(), p.HasStaleKeys, p.StopReason != "")
			if line != c.stored[name] {
				c.stored[name] = line
				c.lines[name] = append(c.lines[name], line)
			}
		}
	}
}

// take returns the lines since the last call.
func (c *copyTracer) take() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var text strings.Builder
	for _, topic := range slices.Sorted(maps.Keys(c.lines)) {
		for _, line := range slices.Compact(c.lines[topic]) {
			fmt.Fprintf(&text, "%s: %s\n", topic, line)
		}
	}
	clear(c.lines)
	return text.String()
}
