package app

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/test/generatedtest"
)

const referencePage = "../docs/reference.md"

// This runs after TestGenerated, which refreshes the keys' texts.
func TestGeneratedReferenceOfKeys(t *testing.T) {
	groups := groupKeys(withStandardPlugins(t).keyTree().Reference())
	generatedtest.Part(t, referencePage, "common keys", keyTable(groups.common))
}

var endOfSummary = regexp.MustCompile(` \(default|\. |\.$`)

func keyTable(keys []config.Key) string {
	rows := [][]string{{"Key", "Default", "Meaning"}}
	for _, k := range keys {
		rows = append(rows, []string{"`" + k.Name + "`", k.String(), strings.ReplaceAll(endOfSummary.Split(k.Help, 2)[0], "*", `\*`)})
	}
	return generatedtest.Table(rows)
}

func TestGeneratedReferenceOfCommands(t *testing.T) {
	rows := [][]string{{"Command", "Purpose", "Subcommands"}}
	root := program{}.commands(t.Context())
	for _, c := range root.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		var subcommands []string
		for _, sub := range c.Commands() {
			if sub.IsAvailableCommand() {
				subcommands = append(subcommands, "`"+sub.Name()+"`")
			}
		}
		rows = append(rows, []string{"`" + c.Name() + "`", c.Short, strings.Join(subcommands, ", ")})
	}
	generatedtest.Part(t, referencePage, "commands", generatedtest.Table(rows))
}

func TestKeyGroupsNameRealKeys(t *testing.T) {
	t.Parallel()
	keys := defaults().keyTree().Reference()
	for _, pattern := range slices.Concat(commonKeys, advancedKeys) {
		require.True(t, slices.ContainsFunc(keys, func(k config.Key) bool { return matchesKey(pattern, k) }), "no key matches %s", pattern)
	}
}

func TestHelpKeysBeginsWithCommonKeys(t *testing.T) {
	t.Parallel()
	require.Regexp(t, `(?s)\nCommon keys:\n  --listen .*\n  --storage\.dir .*\nOther keys:\n.*\n  --iggy\.stream .*\nAdvanced keys.*\n  --iggy\.send_bytes `,
		execute("help", "keys").out)
}
