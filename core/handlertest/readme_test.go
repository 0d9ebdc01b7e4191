package handlertest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// heartbeatPage is a valid README for a handler that declares no checks.
const heartbeatPage = `# Heartbeat (12)
## Versions
Serves versions 0–4.
## Behaviour
Text.
## Errors
Text.
## Malformed requests
The gateway closes the connection.
## Differences from Kafka
Text.
## Limits
Text.
## Example
An example.
`

func TestCheckReadme(t *testing.T) {
	checks := []handler.Check{{Operation: kmsg.ACLOperationRead, Resource: kmsg.ACLResourceTypeGroup}}
	edit := func(from, to string) string { return strings.Replace(heartbeatPage, from, to, 1) }
	authorized := func(body string) string { return edit("## Malformed", "## Authorization\n"+body+"## Malformed") }

	for name, c := range map[string]struct {
		page   string
		checks []handler.Check
		err    string // empty if the page is valid
	}{
		"no checks":                {page: heartbeatPage},
		"no checks, with section":  {page: authorized("No ACL is required.\n")},
		"checks":                   {page: authorized(ChecksTable(checks)), checks: checks},
		"heading Bad requests":     {page: edit("Malformed requests", "Bad requests")},
		"wrong title":              {page: edit("(12)", "(13)"), err: `want "# Heartbeat (12)"`},
		"wrong versions":           {page: edit("0–4", "0–3"), err: "Serves versions 0–4."},
		"wrong policy":             {page: edit("closes the connection", "returns INVALID_REQUEST"), err: "closes the connection"},
		"missing section":          {page: edit("## Limits\n", ""), err: "sections are"},
		"heading and its synonym":  {page: edit("## Differences", "## Bad requests\nText.\n## Differences"), err: "sections are"},
		"empty section":            {page: edit("\nAn example.\n", ""), err: `section "Example" is empty`},
		"checks without a section": {page: heartbeatPage, checks: checks, err: "sections are"},
		"checks without a table":   {page: authorized("Text.\n"), checks: checks, err: "| READ | group |"},
		"table without checks":     {page: authorized(ChecksTable(checks)), err: "declares none"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := handler.Spec{Range: handler.Range{Key: 12, Max: 4}, BadRequest: handler.CloseConnection, Checks: c.checks}
			err := checkReadme(spec, c.page)
			if c.err == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.err)
		})
	}
}

func TestReadmeNamesAPluginsOwnAPI(t *testing.T) {
	spec := handler.Spec{Range: handler.Range{Key: 21000, Max: 4}, BadRequest: handler.CloseConnection}
	require.NoError(t, checkReadme(spec, strings.Replace(heartbeatPage, "Heartbeat (12)", "Greet (21000)", 1)))
	require.ErrorContains(t, checkReadme(spec, heartbeatPage), "(21000)")
}
