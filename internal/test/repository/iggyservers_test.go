package repository

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// otherIggy matches a file name or a command for a server other than Iggy 0.9.
var otherIggy = regexp.MustCompile(`(-|apache/iggy:)0\.(8|10)\.`)

// Whatever starts or describes a server sets its address, so this finds a new place too.
func TestIggyServersAvoidKnownFaults(t *testing.T) {
	var places []string
	for _, file := range Files(t, ".md", ".yaml", ".yml", ".env", ".sh", ".go") {
		parts := []string{Read(t, file)}
		if strings.HasSuffix(file, ".md") {
			parts = strings.Split(parts[0], "\n\n")
		}
		for _, part := range parts {
			if !strings.Contains(part, "IGGY_TCP_ADDRESS") || strings.HasSuffix(file, "_test.go") {
				continue
			}
			places = append(places, file)
			if !strings.Contains(part, "apache/iggy:0.10.") {
				assert.True(t, turnsOff(part, "IGGY_HTTP_ENABLED"), "%s leaves the HTTP API on (CVE-2026-110513)", file)
			}
			assert.Contains(t, part, "IGGY_ROOT_USERNAME", "%s lets Iggy generate a password (CVE-2026-118493)", file)
			if !otherIggy.MatchString(file + part) {
				assert.True(t, turnsOff(part, "IGGY_PERSONAL_ACCESS_TOKEN_CLEANER_ENABLED"), "in %s, an expired token stops Iggy 0.9", file)
			}
		}
	}
	require.Subset(t, places, []string{
		"bench/servers.go", "core/backend/iggy/iggytest/options.go", "deploy/compose.yaml", "deploy/production/iggy-0.9.env", "docs/tasks/run-on-iggy.md",
	})
}

func turnsOff(text, variable string) bool {
	return strings.Contains(text, variable+"=false") || strings.Contains(text, variable+`: "false"`)
}
