package pages_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// These tests run the pages' own commands on topics with a history, let retention and compaction run, and compare the records.

// compact makes a topic of the fixture a compacted one, with the default retention.
const compact = "--set cleanup.policy=compact --unset retention.ms"

func checkRecipes(t *testing.T, binary string) {
	for _, tool := range []string{"bash", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	for name, check := range map[string]func(*testing.T, string){
		"erase a key":               checkErasure,
		"erase a numeric key":       checkNumericErasure,
		"copy":                      checkCopy,
		"copy a compacted topic":    checkCompactedCopy,
		"copy a rewritten topic":    checkRewrittenCopy,
		"copy a validated topic":    checkValidatedCopy,
		"copy with limits":          checkCopyWithLimits,
		"copy to other partitions":  checkRepartitioning,
		"trim a compacted topic":    checkCompactedTrim,
		"trim to the lowest commit": checkTrimToCommits,
		"add partitions":            checkAddedPartitions,
		"replay and skip":           checkResets,
		"run jobs again":            checkJobRecipes,
		"leave Iggy":                checkLeavingIggy,
		"restore a shared topic":    checkSharedRestore,
		"make a topic durable":      checkDurableReplacement,
		"resume a replica":          checkReplicaAfterCrash,
		"revoke access":             checkRevocation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, binary)
		})
	}
}

func taskPage(t *testing.T, name string) pagetest.Page {
	return pagetest.Read(t, repository.Path("docs/tasks/"+name+".md"))
}

func taskSection(t *testing.T, name, title string) pagetest.Page {
	return pagetest.Page(taskPage(t, name).Section(t, title))
}

// replace makes a change that the page tells its reader to make.
func replace(t *testing.T, command, old, replacement string) string {
	t.Helper()
	require.Contains(t, command, old)
	return strings.ReplaceAll(command, old, replacement)
}

// inline returns the first code span of a page that contains a text.
func inline(t *testing.T, page pagetest.Page, text string) string {
	t.Helper()
	span := regexp.MustCompile("`([^`\n]*" + regexp.QuoteMeta(text) + "[^`\n]*)`").FindStringSubmatch(string(page))
	require.NotNil(t, span, "the page has no %q", text)
	return span[1]
}

func checkErasure(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskSection(t, "free-disk", "Erase a key's data")
	s.liveIn("customers", compact)
	onDisk := func(value string) bool {
		return s.must("grep -rla '"+value+"' data || :") != ""
	}
	kept := compacted(s.records("customers"))
	plainSearch := page.Block(t, "tee ")
	for _, key := range []struct{ kind, search, stored string }{
		{"plain", plainSearch, `"customer-1"`},
		{"avro", replace(t, plainSearch, ".key ==", inline(t, page, "fromjson")+" =="), `"\u0000\u0000\u0000\u0000\u0003\u0014customer-1"`},
	} {
		value, before := "<"+key.kind+" customer-1>", len(kept)
		kept = slices.DeleteFunc(kept, func(r record) bool { return string(r.Key) == key.stored })
		require.Greater(t, before-len(kept), 1, "the %s key must be in several partitions", key.kind)
		require.True(t, onDisk(value))

		s.must(replace(t, page.Block(t, "max.compaction.lag.ms"), "=1d", "=1s"))
		require.NotEmpty(t, s.must(key.search))
		s.must(page.Block(t, "value: null"))
		require.Equal(t, kept, s.awaitCompaction("customers"))
		s.await("the erasure from the files", func() bool { return !onDisk(value) })
		require.Empty(t, s.must(key.search))
	}
}

// longKey returns a number as Java's LongSerializer writes it.
func longKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// The bytes of 42 and 70000 are valid UTF-8, and those of 200 are not, so consume prints these keys in different fields.
func checkNumericErasure(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskSection(t, "free-disk", "Erase a key's data")
	s.liveIn("customers", compact)
	kept := compacted(s.records("customers"))
	rawSearch := replace(t, page.Block(t, "tee "), "--json", "--json "+inline(t, page, "--registry ''"))
	producer := s.client()
	for _, number := range []uint64{42, 200, 70000} {
		key := longKey(number)
		s.produce(producer, &kgo.Record{Topic: "customers", Key: key, Value: []byte("personal")})
		comparison := fmt.Sprintf("%s == %q", inline(t, page, ".key_base64"), base64.StdEncoding.EncodeToString(key))
		require.NotEmpty(t, s.must(replace(t, rawSearch, `.key == "customer-1"`, comparison)), "the key %d", number)
		s.must(page.Block(t, "value: null"))
	}
	require.Equal(t, kept, s.awaitCompaction("customers"))
}

func copyRecipe(t *testing.T) pagetest.Page {
	return taskSection(t, "manage-topics", "Rename or copy a topic")
}

// copyOrders follows a recipe that copies orders to orders-copy. Retention runs before the comparison, and at the end.
func (s session) copyOrders(page pagetest.Page) {
	require.NotContains(s.t, s.must(inline(s.t, page, "transactions list")), "checkout")
	for _, step := range page.Blocks() {
		if strings.Contains(step, "diff ") {
			s.awaitRetention()
		}
		s.must(step)
	}
	s.awaitRetention()
	const configs = "kafka-gateway topics describe --json %s | jq -S '.[].configs'"
	require.Equal(s.t, s.must(fmt.Sprintf(configs, "orders")), s.must(fmt.Sprintf(configs, "orders-copy")))
}

func checkCopy(t *testing.T, binary string) {
	s, page := newSession(t, binary), copyRecipe(t)
	s.liveIn("orders", "")
	// The subject tempts produce to encode the records again.
	s.must(`echo '"string"' | kafka-gateway schemas create --type avro orders-copy-value -`)
	s.must("kafka-gateway groups reset workers --share --topic orders --to-latest --execute")
	want := withoutOffsets(s.records("orders"))
	s.copyOrders(page)
	require.Equal(t, want, withoutOffsets(s.records("orders-copy")))

	// The comparison would take a second copy of each record for one that the original has compacted.
	_, err := s.try(page.Block(t, "produce orders-copy"))
	require.ErrorContains(t, err, "TOPIC_ALREADY_EXISTS")
	require.Equal(t, want, withoutOffsets(s.records("orders-copy")))

	s.must(replace(t, page.Block(t, "groups reset"), "billing", "workers"))
	require.Empty(t, s.unread("billing", "orders-copy"))
	s.produce(s.client(), customerRecords("orders-copy", microsSchema, 0)...)
	require.Len(t, s.unread("billing", "orders-copy"), 2*customerCount)
	const positions = `kafka-gateway groups describe --json %s | jq -c '[.[].offsets[] | select(.topic == "orders-copy").committed]'`
	require.Equal(t, s.must(fmt.Sprintf(positions, "billing")), s.must(fmt.Sprintf(positions, "workers")))

	s.must("kafka-gateway topics trim orders-copy --partitions 2 --before 1")
	differences, err := s.try(page.Block(t, "diff "))
	require.Error(t, err)
	require.Contains(t, differences, `< {"partition":2,`, "the comparison must show a record that the copy lacks")
}

// The original has records of two versions, of which the older one is soft-deleted.
func checkValidatedCopy(t *testing.T, binary string) {
	s, page := newSession(t, binary, "--plugins.schemaregistry.topics=orders-*"), copyRecipe(t)
	s.liveIn("orders", "")
	s.must("kafka-gateway schemas delete orders-value --version 1")
	// The fixture's empty value has no schema, so a validated topic could not have it.
	all := s.records("orders")
	invalid := all[slices.IndexFunc(all, func(r record) bool { return r.Value == `""` })]
	s.must(fmt.Sprintf("kafka-gateway topics trim orders --partitions %d --before %d", invalid.Partition, invalid.Offset+1))
	want := withoutOffsets(s.records("orders"))

	// The gateway remembers a rejection for a second, so the attempt without a subject goes to another topic.
	_, err := s.try(replace(t, page.Block(t, "produce orders-copy"), "orders-copy", "orders-early"))
	require.ErrorContains(t, err, "INVALID_RECORD", "the copy needs its subject first")

	versions := strings.Fields(s.must(inline(t, page, "schemas list") + " --json | jq '.[].version'"))
	require.Equal(t, []string{"1", "2"}, versions)
	for _, version := range versions {
		s.must(replace(t, inline(t, page, "schemas create"), "--version 1", "--version "+version))
	}
	s.copyOrders(page)
	require.Equal(t, want, withoutOffsets(s.records("orders-copy")))
}

func checkCompactedCopy(t *testing.T, binary string) {
	newSession(t, binary).copyCompacted(compact)
}

// The copy must get the configs that only Iggy has, although it is not compacted at first.
func checkRewrittenCopy(t *testing.T, binary string) {
	newIggySession(t, binary).copyCompacted(compact + " --set iggy.rewrite=true")
}

func (s session) copyCompacted(flags string) {
	t := s.t
	s.liveIn("orders", flags)
	// The original is compacted first, so that it does not change during the copy.
	want := withoutOffsets(s.awaitCompaction("orders"))
	s.copyOrders(copyRecipe(t))
	require.Equal(t, want, withoutOffsets(s.awaitCompaction("orders-copy")))
}

// The original's configs would replace or refuse old timestamps, and its size limit fits only compressed records.
func checkCopyWithLimits(t *testing.T, binary string) {
	s := newSession(t, binary)
	s.liveIn("orders", "--set message.timestamp.type=LogAppendTime --set message.timestamp.before.max.ms=1h --set retention.bytes=1MiB --set segment.bytes=1MiB")
	compressing := s.client(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	for range 30 {
		s.produce(compressing, &kgo.Record{Topic: "orders", Key: []byte("large"), Value: []byte(strings.Repeat("x", 100<<10))})
	}
	want := withoutOffsets(s.records("orders"))
	s.copyOrders(copyRecipe(t))
	require.True(t, slices.Equal(want, withoutOffsets(s.records("orders-copy"))), "the copy has other records")
}

func checkRepartitioning(t *testing.T, binary string) {
	s, page := newSession(t, binary), string(copyRecipe(t))
	s.liveIn("orders", "")
	page = replace(t, page, `\(.partitions | length)`, "2")
	page = replace(t, page, "del(", "del(.partition, ")
	page = replace(t, page, "sort -s -t, -k1,1", "sort")
	want := withoutOffsets(s.records("orders"))
	s.copyOrders(pagetest.Page(page))
	for i := range want {
		want[i].Partition = 0
	}
	got, partitionOf := withoutOffsets(s.records("orders-copy")), map[string]int32{}
	for i, r := range got {
		key := string(r.Key) + r.KeyBase64
		if partition, seen := partitionOf[key]; seen {
			require.Equal(t, partition, r.Partition, key)
		}
		partitionOf[key] = r.Partition
		got[i].Partition = 0
	}
	require.ElementsMatch(t, want, got)
}

// The recipe is in the error message.
func checkCompactedTrim(t *testing.T, binary string) {
	s := newSession(t, binary)
	s.liveIn("customers", compact)
	want := slices.DeleteFunc(s.awaitCompaction("customers"), func(r record) bool { return r.Partition == 2 })
	const trim = "kafka-gateway topics trim customers --partitions 2 --before -1"
	_, err := s.try(trim)
	require.ErrorContains(t, err, "restore the policy")
	settings := regexp.MustCompile(`[a-z.]+=(?:-1|[a-z,]*[a-z])`).FindAllString(err.Error(), -1)
	require.Len(t, settings, 3)
	s.must("kafka-gateway topics alter customers --set " + strings.Join(settings, " --set "))
	s.must(trim)
	s.awaitRetention()
	require.Equal(t, want, compacted(s.records("customers")))
}

func checkTrimToCommits(t *testing.T, binary string) {
	s, trim := newSession(t, binary), taskSection(t, "free-disk", "Delete old records").Block(t, "topics trim")
	s.liveIn("orders", "")
	s.must("kafka-gateway groups reset archive --topic orders --to-offset 7 --execute")
	all := s.records("orders")

	_, err := s.try(replace(t, replace(t, trim, "partition == 0", "partition == 2"), "--partitions 0", "--partitions 2"))
	require.Error(t, err, "billing has no commit there")
	require.Equal(t, all, s.records("orders"))

	s.must(trim)
	require.Equal(t, slices.DeleteFunc(all, func(r record) bool { return r.Partition == 0 && r.Offset < 5 }), s.records("orders"))
}

func checkAddedPartitions(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskPage(t, "manage-topics")
	s.liveIn("orders", "")
	s.must(replace(t, page.Block(t, "--partitions 6"), "=7d", "=90d"))
	s.produce(s.client(), customerRecords("orders", microsSchema, 0)...)
	s.must(inline(t, page, "orders:2,"))
	want := slices.DeleteFunc(s.records("orders"), func(r record) bool { return r.Partition < 2 && r.Offset < 5 })
	require.Equal(t, want, s.unread("billing", "orders"))
}

func checkResets(t *testing.T, binary string) {
	s, page := newSession(t, binary), taskPage(t, "reset-offsets")
	s.liveIn("payments", "")
	all := s.records("payments")
	s.must(page.Block(t, "--to-earliest --execute"))
	require.Equal(t, all, s.unread("billing", "payments"))

	// The group stops in front of the aborted transaction, and fails on the record after it.
	bad := 1
	for all[bad].Offset == all[bad-1].Offset+1 {
		bad++
	}
	require.Zero(t, all[bad].Partition)
	committed, found := all[bad-1].Offset+1, int64(0)
	s.must(fmt.Sprint("kafka-gateway groups reset billing --topic payments:0 --execute --to-offset ", committed))
	_, err := fmt.Sscanf(s.must(replace(t, page.Block(t, "consume"), "-o 2", fmt.Sprint("-o ", committed))), "offset %d:", &found)
	require.NoError(t, err)
	s.must(replace(t, page.Block(t, "--to-offset"), "--to-offset 3", fmt.Sprint("--to-offset ", found+1)))
	require.Equal(t, all[bad+1:], s.unread("billing", "payments"))

	// A group that reads aborted records fails on the first of them instead.
	uncommitted := replace(t, page.Block(t, "consume"), inline(t, page, "--read-committed"), "")
	require.Contains(t, s.must(replace(t, uncommitted, "-o 2", fmt.Sprint("-o ", committed))), fmt.Sprintf("offset %d:", committed))
}

func checkLeavingIggy(t *testing.T, binary string) {
	old := newIggySession(t, binary)
	old.liveIn("orders", "--unset retention.ms")
	want := old.records("orders")

	target, migration := newSession(t, binary), taskPage(t, "migrate-from-kafka")
	sides := strings.NewReplacer("kafka:9092", old.addr, "gateway:9092", target.addr, " --follow", "")
	target.must(sides.Replace(migration.Block(t, "migrate run")))
	finish := sides.Replace(migration.Block(t, "migrate finish"))
	_, err := target.try(finish)
	require.ErrorContains(t, err, "a group has yet to read; raise it on the source")

	old.must("kafka-gateway topics alter orders --set retention.ms=-1")
	target.must(finish)
	target.awaitRetention()
	require.Equal(t, want, target.records("orders"))
	require.Equal(t, old.unread("billing", "orders"), target.unread("billing", "orders"))
}

func checkRevocation(t *testing.T, binary string) {
	s, page := session{terminal: shortTerminal(t, binary)}, taskPage(t, "users-and-acls")
	s.must(`umask 077; echo secret > password
		for user in admin bob; do
			kafka-gateway scram $user < password >> users
		done
		echo alice-secret > alice.password`)
	s.serveStore("data", "--protocol=SASL_PLAINTEXT", "--sasl.users_file="+s.dir+"/users",
		"--authorization.authorizer=acls", "--authorization.super_users=User:admin", "--authorization.allow_if_no_acl=true")
	s.must(`profile() { kafka-gateway profiles create $1 -b ` + s.addr + ` --user $1 --password-file $2; }
		profile admin password; profile bob password; profile alice alice.password`)
	for _, step := range []string{"users create", "--operation read,write", "acls list"} {
		s.must(page.Block(t, step))
	}
	s.must(`kafka-gateway topics create orders.eu events --profile admin
		for topic in orders orders.eu events; do echo $topic | kafka-gateway produce $topic --profile admin; done`)
	readable := func(user string) []string {
		return strings.Fields(s.must("for topic in orders orders.eu events; do kafka-gateway consume $topic -o :end --profile " + user + " || :; done"))
	}
	require.Equal(t, []string{"orders", "orders.eu", "events"}, readable("alice"))
	require.Equal(t, []string{"events"}, readable("bob"))

	// Alice's access is checked before her user is deleted, which stands for a connection that has stayed open.
	deleteACLs, deleteUser, _ := strings.Cut(page.Block(t, "acls delete"), "\n")
	s.must(page.Block(t, "--deny-principal"))
	s.must(deleteACLs)
	require.Equal(t, []string{"events"}, readable("alice"))
	s.must(deleteUser)
	require.Equal(t, []string{"events"}, readable("bob"))
}
