package app

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// write puts text into a file of its own and returns the path.
func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gateway.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// faults loads a configuration that must be refused.
func faults(t *testing.T, yaml string, environ []string, flags map[string]string) (string, Faults) {
	t.Helper()
	path := ""
	if yaml != "" {
		path = write(t, yaml)
	}
	_, err := load(path, environ, flags)
	var f Faults
	require.ErrorAs(t, err, &f)
	return path, f
}

func TestDefaultsAreValid(t *testing.T) {
	t.Parallel()
	l, err := load("", nil, nil)
	require.NoError(t, err)
	require.Equal(t, DefaultConfig(), l.Config)
	require.Empty(t, l.origin)
}

func TestExampleFileSetsNothing(t *testing.T) {
	t.Parallel()
	l, err := load("../config.example.yaml", nil, nil, gateway.Plugins())
	require.NoError(t, err)
	require.Equal(t, DefaultConfig(), l.Config)
	require.Empty(t, l.origin)
}

func TestExampleFileWithOneKeyActsLikeThatKeyAlone(t *testing.T) {
	t.Parallel()
	example := execute("config", "--example").out
	// outcomeOf returns the configuration, the keys that count as set, and whether the gateway would start.
	outcomeOf := func(text string) []any {
		l, err := load(write(t, text), nil, nil)
		if err != nil {
			return nil
		}
		return []any{l.Config, slices.Sorted(maps.Keys(l.origin)), l.checkOpenListeners(nil) == nil}
	}
	changed := map[string]string{"dev": "true", "listen": "10.0.0.1:9092", "sasl.mechanisms": "PLAIN", "storage.backend": "memory"}
	from := 0
	for _, k := range defaults().keyTree().Reference() {
		path := strings.Split(k.Name, ".")
		name, indent := path[len(path)-1], strings.Repeat("  ", len(path)-1)
		at := regexp.MustCompile(`(?m)^` + indent + "# " + name + `: (.*)\n($|\z)`).FindStringSubmatchIndex(example[from:])
		require.NotNil(t, at, k.Name)
		before, value, after := example[:from+at[0]], example[from+at[2]:from+at[3]], example[from+at[3]:]
		from += at[3]
		if slices.Contains(path, config.AnyName) {
			continue
		}
		value = cmp.Or(changed[k.Name], value)
		alone := outcomeOf(k.Name + ": " + value)
		require.NotNil(t, alone, k.Name)
		require.Equal(t, alone, outcomeOf(before+indent+name+": "+value+after), k.Name)
	}
}

func TestFlagsBeatEnvironmentBeatsFile(t *testing.T) {
	t.Parallel()
	path := write(t, `
node_id: 3
storage:
  backend: memory
  dir: /from/file
groups:
  min_session_timeout: 1s
  max_roster_bytes: 2MiB
topics.auto_create: false
`)
	l, err := load(path,
		[]string{"PATH=/bin", "KAFKA_GATEWAY_STORAGE__DIR=/from/env", "KAFKA_GATEWAY_NODE_ID=4"},
		map[string]string{"node_id": "5", "admin.listen": "127.0.0.1:0"})
	require.NoError(t, err)

	want := DefaultConfig()
	want.NodeID = 5
	want.Storage.Backend = "memory"
	want.Storage.Dir = "/from/env"
	want.Groups.MinSessionTimeout = time.Second
	want.Groups.MaxRosterBytes = 2 << 20
	want.Topics.AutoCreate = false
	want.Admin.Listen = "127.0.0.1:0"
	require.Equal(t, want, l.Config)
	require.Equal(t, map[string]string{
		"node_id":                    "flag --node_id",
		"storage.backend":            "file " + path,
		"storage.dir":                "env KAFKA_GATEWAY_STORAGE__DIR",
		"groups.min_session_timeout": "file " + path,
		"groups.max_roster_bytes":    "file " + path,
		"topics.auto_create":         "file " + path,
		"admin.listen":               "flag --admin.listen",
	}, l.origin)
}

func TestAllFaultsAreFoundAtOnce(t *testing.T) {
	t.Parallel()
	path, found := faults(t, `
storage:
  backend: tape
  folder: /data
groups:
  min_session_timeout: 5
  max_members: 0
fetch: 12
log: {}
admin:
`,
		[]string{"KAFKA_GATEWAY_STORAGE_DIR=x", "KAFKA_GATEWAY_TOPICS__AUTO_CREATE=perhaps"},
		map[string]string{"message.max_bytes": "12 parsecs", "node_id": "99999999999"})
	require.Equal(t, Faults{
		`fetch: is a section; set the keys in it, such as fetch.max_bytes (file ` + path + `)`,
		`groups.min_session_timeout: "5" has no unit; write 5ms for milliseconds or 5s for seconds (file ` + path + `)`,
		"storage.folder: unknown key; `kafka-gateway help keys` lists all keys (file " + path + `)`,
		"storage_dir: unknown key; write storage.dir, which is KAFKA_GATEWAY_STORAGE__DIR in the environment (env KAFKA_GATEWAY_STORAGE_DIR)",
		`topics.auto_create: "perhaps" is not true or false (env KAFKA_GATEWAY_TOPICS__AUTO_CREATE)`,
		`message.max_bytes: "12 parsecs" is not a size; write bytes, or a number and a unit, such as 64KiB, 1.5GiB or 1GB (flag --message.max_bytes)`,
		`node_id: "99999999999" is out of range; the maximum is 2147483647 (flag --node_id)`,
		`storage.backend: "tape" is not one of embedded, memory, iggy (file ` + path + `)`,
		`groups.max_members: 0 is out of range; set 1 to 9223372036854775807 (file ` + path + `)`,
	}, found)
}

func TestOneFault(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		yaml  string
		flags map[string]string
		fault string
	}{
		{"a list where a value belongs", "node_id: [1, 2]", nil, "node_id: takes one value, not a list"},
		{"a section where a value belongs", "node_id: {a: 1}", nil, "node_id.a: unknown key"},
		{"no value", "node_id:", nil, "node_id: has no value; set one or remove the key"},
		{"a fraction", "node_id: 1.5", nil, "node_id: \"1.5\" is not an integer"},
		{"no folder", "storage: {dir: ''}", nil, "storage.dir: must name a directory"},
		{"log level", "log: {level: loud}", nil, `log.level: "loud" is not one of debug, info, warn, error`},
		{"log format", "log: {format: xml}", nil, `log.format: "xml" is not one of console, json`},
		{"negative delay", "groups: {initial_rebalance_delay: -1s}", nil, "groups.initial_rebalance_delay: -1s is out of range; set 0s to 876000h"},
		{"session bounds crossed", "groups: {min_session_timeout: 2h}", nil, "groups.min_session_timeout: 2h is above groups.max_session_timeout, 30m; lower the minimum"},
		{"admin address", "admin: {listen: localhost}", nil, `admin.listen: "localhost" is not an address; write host:port, such as 127.0.0.1:9644`},
		{"no room for one request", "memory_budget: 1MiB", nil, "memory_budget: 1048576 is below max_frame_size + request_memory"},
		{"no room for one answer", "{memory_budget: 165MiB, fetch: {max_bytes: 90MiB}}", nil, "memory_budget: 173015040 is below twice fetch.max_bytes, 188743680"},
		{"no single address", "listen: 0.0.0.0:9092", nil, "listen: wildcard address \"0.0.0.0:9092\" cannot be advertised"},
		{"a size that overflows", "", map[string]string{"message.max_bytes": "4GiB"}, `message.max_bytes: "4GiB" is out of range`},
		{"a size that overflows 64 bits", "", map[string]string{"groups.memory_budget": "99999999999GiB"}, `groups.memory_budget: "99999999999GiB" is too large`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, found := faults(t, c.yaml, nil, c.flags)
			require.Len(t, found, 1)
			require.Contains(t, found[0], c.fault)
		})
	}
}

func TestFileThatCannotBeRead(t *testing.T) {
	t.Parallel()
	_, err := load("/no/such/file.yaml", nil, nil)
	require.EqualError(t, err, "configuration file /no/such/file.yaml: cannot be read: no such file or directory")

	for _, yaml := range []string{"a: b: c", "- a\n- b", "node_id: 1\nnode_id: 2", "\t"} {
		path, found := faults(t, yaml, nil, nil)
		require.Len(t, found, 1, yaml)
		require.Contains(t, found[0], path+": ")
		require.NotContains(t, found[0], "\n")
	}
}

// A Kubernetes service named kafka-gateway gives such variables to every container in its
// namespace, and users set some for the client commands. None of them is a configuration key.
func TestVariablesOfOthers(t *testing.T) {
	t.Parallel()
	_, err := load("", []string{
		"KAFKA_GATEWAY_SERVICE_HOST=10.0.0.1", "KAFKA_GATEWAY_SERVICE_PORT=9092", "KAFKA_GATEWAY_SERVICE_PORT_KAFKA=9092",
		"KAFKA_GATEWAY_PORT=tcp://10.0.0.1:9092", "KAFKA_GATEWAY_PORT_9092_TCP=tcp://10.0.0.1:9092",
		"KAFKA_GATEWAY_PORT_9092_TCP_ADDR=10.0.0.1", "KAFKA_GATEWAY_CONFIG=", "KAFKA_GATEWAY_TEST_CACHE=x",
		"KAFKA_GATEWAY_BOOTSTRAP=10.0.0.1:9092", // of topics, groups and offsets list
		"KAFKA_GATEWAY_PROFILE=prod", "KAFKA_GATEWAY_FROM_PROFILE=old", "KAFKA_GATEWAY_TO_PROFILE=new",
	}, nil)
	require.NoError(t, err)
}

func TestValuesReadBackAsWritten(t *testing.T) {
	t.Parallel()
	flags := map[string]string{}
	for _, k := range defaults().keyTree().Keys() {
		flags[k.Name] = k.String()
	}
	l, err := load("", nil, flags)
	require.NoError(t, err)
	require.Equal(t, DefaultConfig(), l.Config)
}

// A password that YAML parses as another type is not shown in the error.
func TestYAMLWithoutQuotes(t *testing.T) {
	t.Parallel()
	for content, why := range map[string]string{
		"iggy: {password: *hunter2}\n":            "a value that begins with * must be in quotes",
		"iggy:\n  password: !hunter2\n":           "line 2: a value that begins with ! must be in quotes",
		"iggy:\n  password: !env hunter2\n":       "line 2: a value that begins with ! must be in quotes",
		"iggy: {password: {hunter2}}\n":           "iggy.password: takes one value",
		"iggy: {password:hunter2}\n":              "iggy.password: takes one value",
		"iggy: {password: {{hunter2}}}\n":         "a value that begins with { must be in quotes",
		"iggy: {password: !!binary a`hunter2}\n":  "not valid base64",
		"iggy: {password: &hunter2 [*hunter2]}\n": "each item of a list must be a single value",
		"hunter2\n": "is not a YAML mapping",
	} {
		_, found := faults(t, content, nil, nil)
		require.Len(t, found, 1)
		require.Contains(t, found[0], why)
		require.NotContains(t, found[0], "hunter")
	}
}
