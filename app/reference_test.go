package app

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/internal/command"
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
	rows := [][]string{{"Command", "Purpose"}}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if c.HasSubCommands() && c.Name() != "completion" {
			for _, sub := range c.Commands() {
				if sub.IsAvailableCommand() {
					visit(sub)
				}
			}
			return
		}
		usage := command.Name(c) + strings.TrimPrefix(c.Use, c.Name())
		rows = append(rows, []string{"`" + usage + "`", c.Short})
	}
	visit(program{}.commands(t.Context()))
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
