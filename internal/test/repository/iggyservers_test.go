package repository

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// iggy09 matches the name of a file for Iggy 0.9 at the start of a text, or that server's image.
	iggy09 = regexp.MustCompile(`^\S+-0\.9\.(env|yaml)|apache/iggy:0\.9\.`)
	// plainIggy010 matches Apache's own image of Iggy 0.10, which does not run the repair script.
	plainIggy010 = regexp.MustCompile(`apache/iggy:(0\.10|latest)`)
)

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
			assert.True(t, turnsOff(part, "IGGY_HTTP_ENABLED"), "%s leaves the HTTP API on (CVE-2026-110513)", file)
			assert.Contains(t, part, "IGGY_ROOT_USERNAME", "%s lets Iggy generate a password (CVE-2026-118493)", file)
			if iggy09.MatchString(file+" "+part) || strings.HasSuffix(file, ".go") { // the Go files start any version
				assert.True(t, turnsOff(part, "IGGY_PERSONAL_ACCESS_TOKEN_CLEANER_ENABLED"), "in %s, an expired token stops Iggy 0.9", file)
			}
		}
	}
	require.Subset(t, places, []string{
		"bench/servers.go", "core/backend/iggy/iggytest/options.go", "deploy/compose.yaml", "deploy/compose-0.9.yaml",
		"deploy/production/iggy-0.9.env", "deploy/production/iggy-0.10.env", "docs/tasks/run-on-iggy.md",
	})
}

func TestNothingStartsIggy010WithoutTheRepair(t *testing.T) {
	for _, file := range append(Files(t, ".yaml", ".yml", ".sh"), ManualPages(t)...) {
		assert.Empty(t, plainIggy010.FindString(Read(t, file)), "%s must use the image of deploy/Dockerfile.iggy", file)
	}
}

func turnsOff(text, variable string) bool {
	return strings.Contains(text, variable+"=false") || strings.Contains(text, variable+`: "false"`)
}
