package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/test/generatedtest"
)

func TestAPIsWithChecks(t *testing.T) {
	t.Parallel()
	var out, errs bytes.Buffer
	p := program{args: []string{"apis", "--acl"}, out: &out, err: &errs, modules: []fx.Option{gateway.Plugins()}}
	require.Equal(t, exitOK, p.run(t.Context()), errs.String())
	var rows []string
	for line := range strings.Lines(out.String()) {
		rows = append(rows, strings.Join(strings.Fields(line), " "))
	}
	require.Equal(t, "KEY NAME OPERATION ON REFUSAL WHEN", rows[0])
	require.Contains(t, rows, "29 DescribeACLs DESCRIBE cluster CLUSTER_AUTHORIZATION_FAILED (31) always")
	require.Contains(t, rows, "18 ApiVersions none")
	require.NoDirExists(t, "data", "nothing was started")
}

// A change to the permissions that a handler declares shows up in the golden file.
func TestGeneratedChecks(t *testing.T) {
	config, err := load("", nil, nil)
	require.NoError(t, err)
	table, err := tableOf(config, []fx.Option{gateway.Plugins()})
	require.NoError(t, err)
	generatedtest.Part(t, "testdata/acl-checks.md", "checks", generatedtest.Table(checkRows(table)))
}
