package pages_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// This file has the fixture for the recipes that change data: topics with a history, and a reader's shell.

// session is a reader's Bash session with a gateway. Variables, functions and pipefail last from one step to the next.
// Its profile names a registry, so a recipe that forgets to ask for exact bytes changes records.
type session struct {
	terminal
	admin *kadm.Client
}

// newSession starts a gateway that checks for retention and compaction every second.
func newSession(t *testing.T, program string, flags ...string) session {
	s := session{terminal: shortTerminal(t, program)}
	s.serveStore("data", append(flags, "--storage.retention_interval=1s", "--storage.compaction.interval=1s",
		"--groups.coordinator=durable", "--registry.listen=127.0.0.1:0")...)
	s.admin = kadm.NewClient(s.client())
	s.must("kafka-gateway profiles create here -b " + s.addr + " --registry builtin; kafka-gateway profiles use here")
	return s
}

// newIggySession starts a gateway on a fake Iggy server.
func newIggySession(t *testing.T, program string) session {
	return newSessionOn(t, program, iggytest.StandIn(t, iggytest.At(iggytest.V010)))
}

// newSessionOn starts a gateway on an Iggy server.
func newSessionOn(t *testing.T, program string, server iggytest.Server, flags ...string) session {
	return newSession(t, program, append(flags, "--storage.backend=iggy", "--iggy.address="+server.Address(),
		"--iggy.username="+iggytest.Username, "--iggy.password="+iggytest.Password, "--iggy.compaction.interval=1s")...)
}

func (s session) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.addr))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// try returns a script's standard output. An error includes its standard error.
func (s session) try(script string) (string, error) {
	const resume = `touch session; . ./session
		trap '{ declare -p safe || :; declare -f; shopt -po pipefail || :; } > session 2> /dev/null' EXIT
	`
	var stderr strings.Builder
	run := exec.CommandContext(s.t.Context(), "bash", "-ec", resume+script) // #nosec G204 -- the manual's commands
	run.Dir, run.Stderr = s.dir, &stderr
	run.Env = append(processtest.Environ(s.t), "PATH="+filepath.Dir(s.binary)+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+s.dir, "KAFKA_GATEWAY_BOOTSTRAP=")
	out, err := run.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s%s", script, err, out, &stderr)
	}
	return string(out), err
}

func (s session) must(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	require.NoError(s.t, err)
	return out
}

func (s session) await(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(250 * time.Millisecond) {
		require.True(s.t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

// awaitRetention returns once a whole retention check has run. It waits twice, because the first check may have begun earlier.
func (s session) awaitRetention() {
	s.must("kafka-gateway topics create canary --if-not-exists --set retention.ms=1")
	for range 2 {
		s.must(`echo '{"value": "expired", "timestamp": 1}' | kafka-gateway produce canary -f json`)
		s.await("retention", func() bool { return len(s.records("canary")) == 0 })
	}
}

// record is a line of "consume --json". Fields that can be null keep their JSON.
type record struct {
	Partition   int32
	Offset      int64
	Timestamp   int64
	Key         rawJSON
	KeyBase64   string `json:"key_base64"`
	Value       rawJSON
	ValueBase64 string `json:"value_base64"`
	Headers     rawJSON
}

type rawJSON string

func (r *rawJSON) UnmarshalJSON(text []byte) error {
	*r = rawJSON(text)
	return nil
}

func (r record) isTombstone() bool { return r.Value == "null" && r.ValueBase64 == "" }

// records returns a topic's committed records, in the order of partitions and offsets.
func (s session) records(topic string) (all []record) {
	for line := range strings.Lines(s.must("kafka-gateway consume -o :end --json --read-committed --registry '' " + topic)) {
		var r record
		require.NoError(s.t, json.Unmarshal([]byte(line), &r))
		all = append(all, r)
	}
	slices.SortStableFunc(all, func(a, b record) int { return int(a.Partition - b.Partition) })
	return all
}

func withoutOffsets(records []record) []record {
	records = slices.Clone(records)
	for i := range records {
		records[i].Offset = 0
	}
	return records
}

// compacted returns the values that compaction must keep: the last one of each key in each partition.
func compacted(records []record) (kept []record) {
	for i, r := range records {
		replaced := slices.ContainsFunc(records[i+1:], func(later record) bool {
			return later.Partition == r.Partition && later.Key == r.Key && later.KeyBase64 == r.KeyBase64
		})
		if !replaced && !r.isTombstone() {
			kept = append(kept, r)
		}
	}
	return kept
}

// awaitCompaction returns a topic's values once compaction has removed all that it may.
func (s session) awaitCompaction(topic string) (values []record) {
	s.must("kafka-gateway topics alter --set max.compaction.lag.ms=1s " + topic)
	s.await("compaction", func() bool {
		all := s.records(topic)
		values = compacted(all)
		return len(slices.DeleteFunc(all, record.isTombstone)) == len(values)
	})
	return values
}

// unread returns the records that a group has yet to read. Like a client with default settings, the group
// starts at the end of a partition where it has no commit.
func (s session) unread(group, topic string) []record {
	commits, err := s.admin.FetchOffsets(s.t.Context(), group)
	require.NoError(s.t, err)
	return slices.DeleteFunc(s.records(topic), func(r record) bool {
		commit, found := commits.Lookup(topic, r.Partition)
		return !found || r.Offset < commit.At
	})
}

// These are the IDs of the fixture's schemas. The two versions of the values' schema give the same number different meanings.
const (
	millisSchema = 1
	microsSchema = 2
	keySchema    = 3
)

// avro returns a record in the registry's wire format. It has a string, followed by the given bytes.
func avro(schemaID uint32, text string, rest ...byte) []byte {
	data := binary.BigEndian.AppendUint32([]byte{0}, schemaID)
	data = binary.AppendVarint(data, int64(len(text)))
	return append(append(data, text...), rest...)
}

// customerCount exceeds ten, so that the key customer-1 is a prefix of others.
const customerCount = 12

// customerRecords returns two records for each customer, one with a plain key and one with an Avro key. Their values name
// the key, so that a test can look for them on the disk.
func customerRecords(topic string, schemaID uint32, age time.Duration) (records []*kgo.Record) {
	for n := range customerCount {
		name := fmt.Sprint("customer-", n)
		for _, kind := range []string{"plain", "avro"} {
			key := []byte(name)
			if kind == "avro" {
				key = avro(keySchema, name)
			}
			records = append(records, &kgo.Record{
				Topic: topic, Key: key, Value: avro(schemaID, fmt.Sprintf("<%s %s>", kind, name), binary.AppendVarint(nil, 1790000000000)...),
				Timestamp: time.Now().Add(-age), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte{0xff, byte(n)}}, {Key: "empty"}},
			})
		}
	}
	return records
}

func (s session) produce(client *kgo.Client, records ...*kgo.Record) {
	require.NoError(s.t, client.ProduceSync(s.t.Context(), records...).FirstErr())
}

// liveIn creates a topic with a history, and then applies the flags of "topics alter" to it. The topic has:
//
//   - month-old records of a first schema, placed by Java's and by librdkafka's partitioner in two partitions,
//   - a third partition that was added later, and a log start offset above zero,
//   - an aborted transaction, and then a committed one with a second schema,
//   - a tombstone and an empty value,
//   - the group billing, which has no commit in the third partition.
//
// Nothing is compressed, so that values can be found in the files.
func (s session) liveIn(topic, flags string) {
	const month = 30 * 24 * time.Hour
	const schema = `{"type": "record", "name": "V", "fields": [{"name": "who", "type": "string"}, {"name": "at", "type": {"type": "long", "logicalType": "timestamp-%s"}}]}`
	for _, unit := range []string{"millis", "micros"} {
		s.must("echo '" + fmt.Sprintf(schema, unit) + "' | kafka-gateway schemas create --type avro " + topic + "-value -")
	}
	s.must(`echo '"string"' | kafka-gateway schemas create --type avro ` + topic + "-key -")

	s.must("kafka-gateway topics create --partitions 2 --set retention.ms=90d " + topic)
	uncompressed := kgo.ProducerBatchCompression(kgo.NoCompression())
	java := s.client(uncompressed)
	librdkafka := s.client(uncompressed, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(kgo.SaramaHasher(crc32.ChecksumIEEE))))
	s.produce(java, customerRecords(topic, millisSchema, month)...)
	s.produce(librdkafka, customerRecords(topic, millisSchema, month)...)
	s.produce(java, &kgo.Record{Topic: topic, Key: []byte("customer-2")}, &kgo.Record{Topic: topic, Key: []byte{0xff}, Value: []byte{}})
	s.must("kafka-gateway topics alter --partitions 3 " + topic + "; kafka-gateway topics trim --partitions 0 --before 1 " + topic)

	transactional := s.client(uncompressed, kgo.TransactionalID("checkout-"+topic))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		require.NoError(s.t, transactional.BeginTransaction())
		s.produce(transactional, customerRecords(topic, microsSchema, 0)...)
		require.NoError(s.t, transactional.EndTransaction(s.t.Context(), end))
	}
	// Three rounds are committed. The tombstone and the empty value add two records, and the trim has taken one.
	s.await("the commit", func() bool { return len(s.records(topic)) == 3*2*customerCount+2-1 })
	s.must("kafka-gateway groups reset billing --to-offset 5 --execute --topic " + topic + ":0,1")
	if flags != "" {
		s.must("kafka-gateway topics alter " + topic + " " + flags)
	}
}
