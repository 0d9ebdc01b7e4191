package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/util/network"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start is the time of the first record of a scenario.
var start = time.UnixMilli(1_700_000_000_000)

// TestScenarios runs the files of testdata, each against a gateway of its own:
//
//	run                      runs each line as a command line
//	input                    sets the standard input of later commands
//	records topic=T partition=P count=N   writes N records, a second apart
//	consume group=G topic=T count=N       reads N records as a member, commits and leaves
//	member group=G topic=T   joins and stays
//	leave                    has it leave
func TestScenarios(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &scenario{addr: gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
			if strings.HasSuffix(path, "groups.txt") { // the commands must find a group that has only offsets
				c.Groups.Coordinator = "memory"
			}
			if strings.HasSuffix(path, "security.txt") {
				c.Authorization.Authorizer, c.Authorization.SuperUsers = "acls", []string{"User:ANONYMOUS"}
			}
		}))}
		t.Cleanup(s.leave)
		datadriven.RunTest(t, path, s.do)
	})
}

type scenario struct {
	addr   string
	member *kgo.Client
	input  string
}

func (s *scenario) do(t *testing.T, d *datadriven.TestData) string {
	var topic, group string
	var partition, count int
	d.MaybeScanArgs(t, "topic", &topic)
	d.MaybeScanArgs(t, "group", &group)
	d.MaybeScanArgs(t, "partition", &partition)
	d.MaybeScanArgs(t, "count", &count)
	switch d.Cmd {
	case "run":
		var out strings.Builder
		for line := range strings.Lines(d.Input) {
			out.WriteString(s.run(t, strings.Fields(line)))
		}
		return out.String()
	case "input":
		s.input = d.Input + "\n"
	case "records":
		s.produce(t, topic, int32(partition), count)
	case "consume":
		s.join(t, group, topic)
		for count > 0 {
			fetches := s.member.PollFetches(t.Context())
			require.NoError(t, fetches.Err())
			count -= fetches.NumRecords()
		}
		require.NoError(t, s.member.CommitUncommittedOffsets(t.Context()))
		s.leave()
	case "member":
		s.join(t, group, topic)
		s.member.PollRecords(t.Context(), 1)
	case "leave":
		s.leave()
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	return ""
}

// volatile matches the output that differs from run to run.
var volatile = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "<uuid>"},
	{regexp.MustCompile(`(\bid +|"id": ")[0-9A-Za-z_-]{22}`), "$1<id>"},
	{regexp.MustCompile(`"timestamp":(17[1-9]|1[89]\d|2\d\d)\d{10}`), `"timestamp":<now>`},
	{regexp.MustCompile(` +\n`), "\n"},
}

func (s *scenario) run(t *testing.T, args []string) string {
	t.Helper()
	out, err := executeWithInput(t, s.input, append(args, "--bootstrap", s.addr)...)
	if err != nil {
		kind := "error"
		if errors.As(err, new(cli.UsageError)) {
			kind = "usage"
		}
		out += fmt.Sprintf("%s: %v\n", kind, err)
	}
	for _, v := range volatile {
		out = v.pattern.ReplaceAllString(out, v.with)
	}
	return withAges.ReplaceAllStringFunc(out, func(text string) string {
		return padding.ReplaceAllString(knownAge.ReplaceAllString(text, "<age>"), "  ")
	})
}

// Ages differ from run to run, and so do the widths of their columns. withAges matches the lines that have them.
var (
	withAges = regexp.MustCompile(`(?m)^age .*|^.* LAG +AGE\b.*(\n.+)*`)
	knownAge = regexp.MustCompile(`\b(\d+m)?\d+s\b`)
	padding  = regexp.MustCompile(` {2,}`)
)

func execute(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return executeWithInput(t, "", args...)
}

func executeWithInput(t *testing.T, input string, args ...string) (string, error) {
	t.Helper()
	var out, errs bytes.Buffer
	err := cli.RunWithInput(t.Context(), args, nil, strings.NewReader(input), &out, &errs)
	require.Regexp(t, `^(kafka-gateway: note: (.* the time |stopped groups |nothing was changed).*\n|kafka-gateway: warning: line 1 has the timestamp 2023-.*\n)?$`, errs.String())
	return out.String(), err
}

func (s *scenario) produce(t *testing.T, topic string, partition int32, count int) {
	t.Helper()
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer producer.Close()
	for i := range count {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(strconv.Itoa(i)), Timestamp: start.Add(time.Duration(i) * time.Second)}
		require.NoError(t, producer.ProduceSync(t.Context(), record).FirstErr())
	}
}

func (s *scenario) join(t *testing.T, group, topic string) {
	t.Helper()
	var err error
	s.member, err = kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ClientID("c1"),
		kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
}

func (s *scenario) leave() {
	if s.member != nil {
		s.member.Close()
		s.member = nil
	}
}

// Whatever a command prints with --json is one document.
func TestJSON(t *testing.T) {
	t.Parallel()
	s := &scenario{addr: gatewaytest.Start(t)}
	for _, args := range []string{
		"topics create orders -p 2", "topics list", "topics describe orders", "topics alter orders --set retention.ms=1000",
		"offsets list orders", "groups list", "groups describe --all", "topics trim orders --before 0", "topics delete orders", "topics list",
	} {
		out, err := execute(t, append(strings.Fields(args), "--json", "--bootstrap", s.addr)...)
		require.NoError(t, err, args)
		require.True(t, json.Valid([]byte(out)), "%s: %s", args, out)
		require.NotEqual(t, "null\n", out, args)
	}
}

func TestNobodyAnswers(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := taken.Addr().String()
	require.NoError(t, taken.Close())
	_, err = execute(t, "topics", "list", "--bootstrap", address, "--timeout", "20s")
	require.ErrorContains(t, err, "no Kafka broker responds at "+address+": connect: connection refused")
}

// balancer sends four of five connections to a standby.
type balancer struct {
	network.Network
	dials atomic.Int32
}

func (b *balancer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if b.dials.Add(1)%5 != 0 {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func TestCommandsGetPastAStandby(t *testing.T) {
	t.Parallel()
	ctx, addr := network.With(t.Context(), new(balancer)), gatewaytest.Start(t)
	var out bytes.Buffer
	for _, line := range []string{"topics create orders", "produce orders", "consume orders -o :end"} {
		require.NoError(t, cli.RunWithInput(ctx, strings.Fields(line+" -b "+addr), nil, strings.NewReader("teapot\n"), &out, t.Output()))
	}
	require.Contains(t, out.String(), "teapot")
}

// A server that accepts connections and never responds delays a command only until its timeout.
func TestSilence(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	_, err = execute(t, "groups", "list", "--bootstrap", silent.Addr().String(), "--timeout", "300ms")
	require.ErrorContains(t, err, "no Kafka broker responds")
}

// A signal stops the command, which reports the interruption.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err = cli.Run(ctx, []string{"topics", "list", "--bootstrap", silent.Addr().String()}, nil, &bytes.Buffer{}, &bytes.Buffer{})
	require.EqualError(t, err, "interrupted")
}

func TestBootstrapFromTheEnvironment(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	var out, errs bytes.Buffer
	require.NoError(t, cli.Run(context.Background(), []string{"topics", "list"}, []string{cli.BootstrapVar + "=127.0.0.1:1," + addr}, &out, &errs))
	require.Equal(t, "TOPIC  PARTITIONS  REPLICAS  RECORDS  SIZE  LAG\n", out.String())
}

func TestHelp(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"topics --help", "topics create -h", "groups reset --help", "offsets list --help"} {
		var out, errs bytes.Buffer
		require.NoError(t, cli.Run(context.Background(), strings.Fields(args), nil, &out, &errs), args)
		require.Contains(t, out.String(), "Usage:", args)
		require.Contains(t, out.String(), "--bootstrap", args)
		require.NotContains(t, out.String(), "[=", args)
	}
	require.Subset(t, cli.Commands(), []string{"groups", "offsets", "topics", "produce", "consume"})
}
