package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func migrateLine(t *testing.T, line, input string) (string, error) {
	var out bytes.Buffer
	err := cli.RunWithInput(t.Context(), strings.Fields("migrate "+line), nil, strings.NewReader(input), &out, &bytes.Buffer{})
	return out.String(), err
}

func TestMigrate(t *testing.T) {
	t.Parallel()
	source, target := migratetest.Connect(t, gatewaytest.Start(t)), gatewaytest.Start(t)
	source.Create(t, "orders", 1)
	source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	source.Trim(t, "orders", 0, 4)
	source.Commit(t, "billing", "orders", 0, 7)
	sides := " --from " + source.Addr + " --to " + target

	for _, step := range []struct{ line, input, out, err string }{
		{line: "plan", err: "a new migration needs --offsets"},
		{line: "run", err: "native producers"},
		{line: "plan --offsets translated", out: "billing  copy    1           3\n\nwarning: offsets: they will differ"},
		{line: "plan --offsets translated", out: "A run would copy up to 6 records"},
		{line: "status --observe 0 --check", out: "orders  no    not started  0       6", err: "not safe"},
		{line: "status --observe 0 --ready-for consumers", err: "not ready for consumers: the group billing"},
		{line: "verify", err: "no migration has been started"},
		{line: "run --offsets translated --rate 1MB", out: "records     6 copied"},
		{line: "run --skip-acls --skip-quotas", out: `until "migrate finish"`},
		{line: "run", out: `until "migrate finish"`},
		{line: "status --observe 0 --check", out: "It is safe to switch all clients."},
		{line: "verify", out: "orders  6      0          0        0      0\n\nNo differences."},
		{line: "status --observe 0 --ready-for finish", out: `Run "migrate finish" before`},
		{line: "status --observe 0 --ready-for producers", out: "the next step is not safe yet", err: `the topic orders is in the state "copied"`},
		{line: "verify --exclude-topics typo", out: `the exclusion "typo" matches no topic`},
		{line: "plan --offsets translated --state-topic __other", out: "orders  blocked", err: "a run would not copy everything"},
		{line: "verify --topics typo", err: `"typo" matches no topic`},
		{line: "translate orders:0:7 orders/0=10", out: "orders  0          7       3\norders  0          10      6\n"},
		{line: "translate", input: `{"orders": {"0": 7}}`, out: `{"orders":{"0":3}}`},
		{line: `translate {"orders":{"0":-2}}`, out: `{"orders":{"0":-2}}`},
		{line: "translate orders:0:11", err: "has not reached offset 11"},
		{line: "translate orders:1:0", err: "orders/1 is not part of the migration"},
		{line: "finish --observe 0", out: "finished  orders"},
		{line: "status --observe 0 --ready-for producers"},
	} {
		out, err := migrateLine(t, step.line+sides, step.input)
		require.Contains(t, out, step.out, step.line)
		if step.err != "" {
			require.ErrorContains(t, err, step.err, step.line)
			continue
		}
		require.NoError(t, err, step.line)
		out, err = migrateLine(t, step.line+sides+" --json", step.input)
		require.NoError(t, err, step.line)
		require.True(t, json.Valid([]byte(out)), out)
		require.NotContains(t, out, "null", step.line)
	}

	source.Produce(t, migratetest.Numbered("orders", 0, 10, 1)...)
	out, err := migrateLine(t, "verify"+sides, "")
	require.EqualError(t, err, "the target differs from the source")
	require.Contains(t, out, "orders: partition 0: source offset 10 has not been copied yet")
}

func TestMigrateWithTheSameOffsets(t *testing.T) {
	t.Parallel()
	source, target, admin := migratetest.Connect(t, gatewaytest.Start(t)), gatewaytest.Start(t), porttest.Address(t)
	source.Create(t, "orders", 1)
	source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	source.Trim(t, "orders", 0, 4)
	source.Create(t, "refunds", 1)
	sides := " --from " + source.Addr + " --to " + target

	unit, err := os.ReadFile("../../deploy/debian/kafka-gateway-replica.service")
	require.NoError(t, err)
	service := regexp.MustCompile(`ExecStart=\S+ migrate (.*) \$OPTIONS`).FindSubmatch(unit)[1]
	ended := make(chan string)
	go func() {
		out, err := migrateLine(t, string(service)+sides+" --admin-listen "+admin, "")
		ended <- fmt.Sprint(out, err)
	}()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	migratetest.Await(t, "/readyz", func() bool {
		resp, err := client.Get("http://" + admin + "/readyz")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	withoutSource := string(service) + " --from " + porttest.Address(t) + " --to " + target
	_, err = migrateLine(t, withoutSource+" --state-topic other", "")
	require.ErrorContains(t, err, "source: ", "a new migration does not wait for its source")
	var waitingErr error
	waiting, stopped := context.WithCancel(t.Context())
	go func() {
		defer stopped()
		_, waitingErr = migrateLine(t, withoutSource, "")
	}()
	out, err := migrateLine(t, "promote --topics orders --to "+target, "")
	require.NoError(t, err)
	require.Regexp(t, `orders +promoted +20\S+ \(.* ago\) +20\S+ \(.* ago\)`, out)
	migratetest.Await(t, "the end of the run without a source", func() bool {
		_, err := migrateLine(t, "promote --topics orders --to "+target, "") // it may have started after the first
		return err == nil && waiting.Err() != nil
	})
	require.NoError(t, waitingErr, "a mirror is left, and a service manager must not restart the run")
	_, err = migrateLine(t, "promote --to "+target, "")
	require.NoError(t, err)
	_, err = migrateLine(t, withoutSource, "")
	require.NoError(t, err, "a service manager must stop restarting the run")
	require.Regexp(t, `(?s)6 copied.*<nil>$`, <-ended)

	out, err = migrateLine(t, "translate orders:0:7 --to "+target, "")
	require.NoError(t, err)
	require.Contains(t, out, "orders  0          7       7\n")
	_, err = migrateLine(t, "status --observe 0"+sides, "")
	require.NoError(t, err)
	source.Produce(t, migratetest.Numbered("orders", 0, 10, 1)...)
	out, err = migrateLine(t, "status --observe 0"+sides, "")
	require.ErrorContains(t, err, "that the promoted topics lack")
	require.Contains(t, out, "offsets 10 to 10 of partition 0")
	_, err = migrateLine(t, "run --admin-listen "+admin+sides, "")
	require.ErrorContains(t, err, "--admin-listen needs --follow")
}

func TestMigrateListsWithSpaces(t *testing.T) {
	t.Parallel()
	source := migratetest.Connect(t, gatewaytest.Start(t))
	for _, topic := range []string{"a", "b", "c"} {
		source.Create(t, topic, 1)
		source.Commit(t, "reads "+topic, topic, 0, 0)
	}
	run := func(flags ...string) (string, error) {
		var out bytes.Buffer
		args := append([]string{"migrate", "run", "--offsets", "translated", "--json", "--from", source.Addr + ", " + source.Addr, "--to", gatewaytest.Start(t)}, flags...)
		err := cli.RunWithInput(t.Context(), args, nil, strings.NewReader(""), &out, &bytes.Buffer{})
		return out.String(), err
	}
	out, err := run("--offsets", "translated", "--topics", "a, b c,", "--exclude-topics", " c", "--groups", "reads a , reads b")
	require.NoError(t, err)
	var summary migrate.Summary
	require.NoError(t, json.Unmarshal([]byte(out), &summary))
	require.Equal(t, [2]int{2, 2}, [2]int{summary.Topics, summary.Groups})
	require.Len(t, summary.Findings, 1, "only c matches nothing that is selected")
	_, err = run("--topics", " ")
	require.ErrorContains(t, err, "must not be empty")
}

func TestMigrateWithOtherCredentialsOnEachSide(t *testing.T) {
	t.Parallel()
	from, to := startGuarded(t), startGuarded(t)
	source := migratetest.Connect(t, from.open)
	source.Create(t, "orders", 1)
	source.Produce(t, migratetest.Numbered("orders", 0, 0, 3)...)
	_, err := migrateLine(t, strings.Join([]string{"run --offsets translated",
		"--from", from.saslSSL, "--from-ca", from.ca, "--from-user alice --from-password-file", from.write(t, "password", password),
		"--to", to.ssl, "--to-ca", to.ca, "--to-cert", to.client.Certificate, "--to-key", to.client.Key,
	}, " "), "")
	require.NoError(t, err)
	migratetest.RequireCopy(t, source, migratetest.Connect(t, to.open), "orders")
}

// Errors name the flags of the side that they are about.
func TestMigrateCommandLine(t *testing.T) {
	t.Parallel()
	addr, password := gatewaytest.Start(t), filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(password, []byte("secret\n"), 0o600))
	sides := " --from " + addr + " --to " + addr
	for line, want := range map[string]string{
		"run --to " + addr:                        "migrate run needs --from and --to",
		"translate orders:0:1":                    "migrate translate needs --to",
		"translate orders:1500" + sides:           `"orders:1500" is not TOPIC:PARTITION:OFFSET`,
		`translate {"orders":{"0":null}}` + sides: "the JSON must map topics",
		"translate" + sides:                       "needs offsets",
		"run --to-user alice" + sides:             "SASL needs --to-user and --to-password-file, or --to-token-file",
		"run --from-key k.pem" + sides:            "--from-key needs --from-cert",
		"finish --accept stopped" + sides:         "--accept takes stale, retention, acls",
		"finish --max-quiet 0" + sides:            "--max-quiet must be above 0",
		"run --rate fast" + sides:                 "--rate",
		"run --state-topic a/b" + sides:           "--state-topic",
	} {
		_, err := migrateLine(t, line, "")
		require.ErrorAs(t, err, new(cli.UsageError), line)
		require.ErrorContains(t, err, want, line)
	}
	_, err := migrateLine(t, "plan --from "+porttest.Address(t)+" --to "+addr, "")
	require.ErrorContains(t, err, "start the source, or name another address with --from; if it is running, see its log)")
	_, err = migrateLine(t, "plan --to-user alice --to-password-file "+password+sides, "")
	require.ErrorContains(t, err, "target: cannot connect")
}

func FuzzSourceOffsets(f *testing.F) {
	f.Add("orders:0:1500, a/1=2")
	f.Add(`{"orders":{"0":1500}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if offsets, _, err := cli.ParseSourceOffsets(text); err == nil {
			require.NotEmpty(t, offsets)
		}
	})
}
