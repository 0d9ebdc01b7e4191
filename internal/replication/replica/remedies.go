package replica

import (
	"regexp"
	"strings"
)

var (
	// flagWithKey matches a remedy that names both, such as "--groups (on a replica, replica.groups)".
	flagWithKey = regexp.MustCompile(`--[a-z-]+ \(on a replica, (replica\.\w+)\)`)
	flagsAsKeys = strings.NewReplacer("--skip-", "replica.skip_", "--exclude-", "replica.exclude_", "--groups", "replica.groups")
)

// withKeysForFlags rewrites the remedies that the engine has worded for the command line.
func withKeysForFlags(message string) string {
	return flagsAsKeys.Replace(flagWithKey.ReplaceAllString(message, "$1"))
}
