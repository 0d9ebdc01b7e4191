package migration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// These tests follow docs/tasks/upgrade-iggy.md from Iggy 0.9.0 to 0.10.0. They use the real servers if
// IGGY_SERVER_0_9 and IGGY_SERVER_0_10 both name one, and otherwise the fakes.

func startIggyOfUpgrade(t *testing.T, version iggytest.Version) iggytest.Server {
	for _, variable := range []string{"IGGY_SERVER_0_9", "IGGY_SERVER_0_10"} {
		if _, err := exec.LookPath(os.Getenv(variable)); err != nil {
			return iggytest.StandIn(t, iggytest.At(version))
		}
	}
	return iggytest.Real(t, iggytest.At(version))
}

// installation is a gateway with ACLs and a schema registry, on an Iggy server of its own.
type installation struct {
	*server
	t        *testing.T
	registry string
	// registryLogin has the flags that the registry needs if a listener has SASL.
	registryLogin string
}

func install(t *testing.T, version iggytest.Version, flags ...string) installation {
	iggy, registry := startIggyOfUpgrade(t, version), porttest.Address(t)
	flags = append(flags, "--storage.backend=iggy", "--iggy.address="+iggy.Address(), "--iggy.token="+iggytest.Token(t, iggy),
		"--iggy.compaction.interval=100ms", "--iggy.request_timeout=1m", "--registry.listen="+registry,
		"--authorization.authorizer=acls", "--authorization.super_users=[User:ANONYMOUS, User:admin]")
	return installation{server: startGateway(t, flags...), t: t, registry: "http://" + registry}
}

func writeFile(t *testing.T, name, content string) string {
	file := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

func tryCommand(t *testing.T, line string) (string, error) {
	out, err := processtest.Self().Command(t, strings.Fields(line)...).CombinedOutput()
	return string(out), err
}

// run runs a client command against the gateway, and returns its output.
func (i installation) run(line string) string {
	i.t.Helper()
	target := " -b " + i.Addr
	if strings.HasPrefix(line, "schemas ") {
		target = " --registry " + i.registry + i.registryLogin
	}
	out, err := tryCommand(i.t, line+target)
	require.NoError(i.t, err, "%s: %s", line, out)
	return out
}

// addUser creates a user with the password "secret".
func (i installation) addUser(name string) {
	user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}
	altered, err := i.Admin.AlterUserSCRAMs(i.t.Context(), nil, []kadm.UpsertSCRAM{user})
	require.NoError(i.t, err)
	require.NoError(i.t, altered.Error())
}

// ackNextJob gives the next job of the group "workers" a result, and returns its value.
func (i installation) ackNextJob(status kgo.AckStatus) string {
	worker := i.NewClient(i.t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer worker.Close()
	jobs := worker.PollFetches(i.t.Context()).Records()
	require.Len(i.t, jobs, 1)
	jobs[0].Ack(status)
	require.NoError(i.t, worker.FlushAcks(i.t.Context()))
	return string(jobs[0].Value)
}

// contents has a command for each kind of state other than records and offsets, and a text that fill adds to its output.
var contents = map[string]string{
	"groups failed workers":    "dead-letter",
	"acls list":                "User:alice",
	"quotas list":              "producer_byte_rate",
	"users list":               "alice",
	"schemas get orders-value": "long",
	"topics describe prices":   "compact",
	"cluster configs":          "1234567",
	"groups configs done":      "50000",
}

func (i installation) fill() {
	t := i.t
	migratetest.FillShop(t, i.Side)

	i.Create(t, "jobs", 1)
	i.Produce(t, &kgo.Record{Topic: "jobs", Value: []byte("good")})
	i.ackNextJob(kgo.AckAccept)
	i.Produce(t, &kgo.Record{Topic: "jobs", Value: []byte("bad")})
	i.ackNextJob(kgo.AckReject)
	migratetest.Await(t, "the dead letter", func() bool { return strings.Contains(i.run("groups failed workers"), "dead-letter") })

	i.addUser("alice")
	i.run("acls create --allow-principal alice --operation read --topic orders")
	i.run("quotas alter --name user=alice --add producer_byte_rate=10MB")
	i.run("cluster alter --set message.max.bytes=1234567")
	i.run("groups alter done --set consumer.session.timeout.ms=50000")
	schema := writeFile(t, "order.avsc", `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}`)
	i.run("schemas create orders-value " + schema)
}

func (i installation) recordsOf(topic string) (n int64) {
	ends, _ := i.Admin.ListEndOffsets(i.t.Context(), topic)
	ends.Each(func(o kadm.ListedOffset) { n += max(0, o.Offset) })
	return n
}

func TestUpgradeOfIggyCopiesEverything(t *testing.T) {
	t.Parallel()
	secured, password := porttest.Address(t), writeFile(t, "replicator.password", "secret")
	old := install(t, iggytest.V09, "--authorization.credential_readers=User:replicator",
		"--config="+writeFile(t, "gateway.yaml", `listeners: {secured: {protocol: SASL_PLAINTEXT, listen: "`+secured+`"}}`))
	old.addUser("admin")
	old.registryLogin = " --registry-user admin --registry-password-file " + password
	old.fill()
	old.addUser("replicator")
	acls := pagetest.Read(t, repository.Path("docs/tasks/replica.md")).Block(t, "acls create")
	for line := range strings.Lines(strings.NewReplacer("kafka-gateway ", "", "--profile $primary", "", "'", "").Replace(acls)) {
		old.run(line)
	}
	stopProducing := old.KeepProducing(t, "orders")
	config := writeFile(t, "gateway.yaml", "")
	next := install(t, iggytest.V010, "--config="+config)

	page := pagetest.Read(t, repository.Path("docs/tasks/upgrade-iggy.md"))
	addresses := strings.NewReplacer("kafka-gateway ", "", "old:9092", old.Addr, "new:9092", next.Addr, "# repeat until it passes", "")
	follow := func(text string) {
		for line := range strings.Lines(addresses.Replace(page.Block(t, text))) {
			out, err := tryCommand(t, line)
			require.NoError(t, err, "%s: %s", line, out)
		}
	}
	follow("migrate plan")
	replica := fmt.Appendf(nil, `replica: {source: %q, user: replicator, password_file: %q}`, secured, password)
	require.NoError(t, os.WriteFile(config, replica, 0o600))
	next.crashes[0]() // a restart
	migratetest.Await(t, "the copy to catch up", func() bool {
		_, err := tryCommand(t, addresses.Replace(page.Block(t, "doctor")))
		return err == nil
	})
	copied := next.recordsOf("orders")
	migratetest.Await(t, "the copy of new records", func() bool { return next.recordsOf("orders") > copied })
	old.Commit(t, "lagging", "orders", 1, 301)
	stopProducing()
	follow("migrate finish")
	follow("migrate status")

	for _, topic := range migratetest.ShopTopics {
		migratetest.RequireMirror(t, old.Side, next.Side, topic, migratetest.ShopGroups...)
	}
	for line, want := range contents {
		assert.Contains(t, next.run(line), want, line)
	}
	assert.Equal(t, "259200000", next.Configs(t, "orders")["retention.ms"])
	assert.Equal(t, "batch", next.Configs(t, "orders")["iggy.format"], "the page warns of it")

	next.run("groups retry workers --all --execute")
	assert.Equal(t, "bad", next.ackNextJob(kgo.AckAccept), "only the failed job runs again")
	next.Produce(t, migratetest.Numbered("orders", 2, 0, 1)...)
}

func TestUpgradeOfIggyForNativeClientsNamesWhatStaysBehind(t *testing.T) {
	t.Parallel()
	old, next := install(t, iggytest.V09), install(t, iggytest.V010)
	old.fill()
	stopProducing := old.KeepProducing(t, "orders")
	upgrade := move{t: t, source: old.server, target: next.server}

	var findings strings.Builder
	for _, finding := range do[migrate.Plan](upgrade, "plan").Findings {
		findings.WriteString(finding.Subject + ": " + finding.Message + "\n")
	}
	for _, want := range []string{
		"create these users on the target: alice", "message.max.bytes", "consumer.session.timeout.ms=50000",
		"group workers: the target could not list or retry its failed jobs", "--exclude-topics, and run schemas copy",
	} {
		assert.Contains(t, findings.String(), want)
	}

	run := processtest.Self().Start(t, upgrade.args("run", "--follow", "--exclude-topics", "_schemas")...)
	migratetest.Await(t, "the copy", func() bool { return next.recordsOf("orders") > 0 })
	stopProducing()
	run.Terminate()
	do[migrate.Summary](upgrade, "finish", "--accept", "letters")
	next.run("schemas copy --source " + old.registry)

	migratetest.RequireShop(t, old.Side, next.Side)
	for _, line := range []string{"acls list", "quotas list", "schemas get orders-value", "topics describe prices"} {
		assert.Contains(t, next.run(line), contents[line], line)
	}
	assert.NotContains(t, next.Configs(t, "orders"), "iggy.format", "it has the default format, which native clients can read")
}
