package compat_test

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// The files of a recording's surface directory that describe the command line.
const (
	// keysFile has a line KEY=VALUE for each configuration key, with a valid value.
	keysFile = "keys.txt"
	// flagsFile has a line "COMMAND: FLAG..." for each command, with valid values.
	flagsFile = "flags.txt"
)

func readLines(t *testing.T, path ...string) []string {
	t.Helper()
	return strings.Split(strings.TrimSpace(readFile(t, path...)), "\n")
}

func writeLines(t *testing.T, path string, lines []string) {
	t.Helper()
	writeFile(t, path, strings.Join(lines, "\n")+"\n")
}

// configRow matches a row of "kafka-gateway config": key, value and origin.
var configRow = regexp.MustCompile(`(?m)^([a-z]\S*) {2,}(.*?) {2,}(\S.*)$`)

// recordKeys lists the keys that "config" prints, with their defaults.
func recordKeys(t *testing.T, p program) (keys []string) {
	for _, row := range configRow.FindAllStringSubmatch(p.run(t, "config", "--listeners.example.listen=127.0.0.1:0"), -1) {
		value := row[2]
		if unquoted, err := strconv.Unquote(value); err == nil {
			value = unquoted
		}
		keys = append(keys, row[1]+"="+strings.NewReplacer("[]", "", "(not shown)", "secret").Replace(value))
	}
	return keys
}

// Every key can be set by a flag, in the environment and in a file.
func TestConfigurationKeys(t *testing.T) {
	t.Parallel()
	eachRecording(t, "surface", func(t *testing.T, dir string) {
		var keys, flags, env []string
		file := map[string]any{}
		for _, line := range readLines(t, dir, keysFile) {
			key, value, _ := strings.Cut(line, "=")
			keys, flags = append(keys, key), append(flags, "--"+line)
			env = append(env, "KAFKA_GATEWAY_"+strings.ToUpper(strings.ReplaceAll(key, ".", "__"))+"="+value)
			nest(file, strings.Split(key, "."), value)
		}
		text, err := yaml.Marshal(file)
		require.NoError(t, err)
		path := writeFile(t, filepath.Join(t.TempDir(), "config.yaml"), string(text))

		for source, output := range map[string]string{
			"flags":                current().run(t, append([]string{"config"}, flags...)...),
			"environment":          current().withEnv(env...).run(t, "config"),
			"--config":             current().run(t, "config", "--config", path),
			"KAFKA_GATEWAY_CONFIG": current().withEnv("KAFKA_GATEWAY_CONFIG="+path).run(t, "config"),
		} {
			var set []string
			for _, row := range configRow.FindAllStringSubmatch(output, -1) {
				if row[3] != "default" {
					set = append(set, row[1])
				}
			}
			require.Empty(t, missing(keys, set), "keys that were not set by %s", source)
		}
	})
}

// nest sets a value in nested maps.
func nest(section map[string]any, path []string, value string) {
	if len(path) == 1 {
		section[path[0]] = value
		return
	}
	if section[path[0]] == nil {
		section[path[0]] = map[string]any{}
	}
	nest(section[path[0]].(map[string]any), path[1:], value)
}

// missing returns the wanted lines that are not among those found.
func missing(wanted, found []string) []string {
	return slices.DeleteFunc(slices.Clone(wanted), func(line string) bool { return slices.Contains(found, line) })
}

var (
	// completionLine matches a subcommand and its description in Cobra's completions.
	completionLine = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
	// flagLine matches "  -p, --partitions int32   number of".
	flagLine    = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?(--[a-z-]+)(?: (\S+))?  `)
	anyFlagLine = regexp.MustCompile(`(?m)^(  -\w, | {6})--`)
)

// sampleValues are valid values of flags, by their name or by the type that help shows. Other
// flags take any text.
var sampleValues = map[string]string{
	"int": "1", "number": "1", "int16": "1", "int32": "1", "int32Slice": "1", "N": "4096", "duration": "1s", "time": "1700000000000",
	"size": "1MiB", "position": "1:end", "TYPE": "ip", "TYPE=NAME": "user=x", "QUOTA": "producer_byte_rate", "QUOTA=VALUE": "producer_byte_rate=1",
	"--format": "json", "--compression": "zstd", "--resource-pattern-type": "prefixed", "--scram": "SCRAM-SHA-256",
	"--ready-for": "finish", "--offsets": "same",
}

// recordFlags finds the commands through shell completion, and their flags in the help.
// Configuration keys are flags too, and are in keysFile.
func recordFlags(t *testing.T, p program, command ...string) (lines []string) {
	if len(command) == 0 { // completion also asks the cluster for names; nothing listens at this address
		p = p.withEnv("KAFKA_GATEWAY_BOOTSTRAP=" + porttest.Address(t))
	}
	for _, m := range completionLine.FindAllStringSubmatch(p.run(t, slices.Concat([]string{"__complete"}, command, []string{""})...), -1) {
		if m[1] != "help" {
			lines = append(lines, recordFlags(t, p, append(slices.Clone(command), m[1])...)...)
		}
	}
	if len(lines) > 0 {
		return lines
	}
	line := strings.Join(command, " ") + ":"
	help := p.run(t, append(command, "--help")...)
	flags := flagLine.FindAllStringSubmatch(help, -1)
	require.Len(t, flags, len(anyFlagLine.FindAllString(help, -1)), "flagLine overlooks a flag in:\n%s", help)
	for _, m := range flags {
		value := ""
		if m[3] != "" {
			value = "=" + cmp.Or(sampleValues[m[2]], sampleValues[m[3]], "x")
		}
		for _, name := range m[1:3] {
			if name != "" && name != "-h" && name != "--help" {
				line += " " + name + value
			}
		}
	}
	return []string{line}
}

// Every command accepts its flags. TestSurface runs the commands.
func TestFlags(t *testing.T) {
	t.Parallel()
	eachRecording(t, "surface", requireFlags)
}

func requireFlags(t *testing.T, dir string) {
	for _, line := range readLines(t, dir, flagsFile) {
		args := strings.Fields(strings.Replace(line, ":", "", 1))
		current().run(t, append(args, "-h", "--help")...)
		if len(args) > 1 {
			r := current().try(t, append(args, "--no-such-flag", "--help")...)
			require.Equal(t, 2, r.code, "%s: --help hides unknown flags, so this test proves nothing", line)
		}
	}
}
