package command

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// DefaultProgram is the name of the standard binary. Help texts are written with it.
const DefaultProgram = "kafka-gateway"

// validProgram matches the names that cobra and its completion scripts can use unquoted.
var validProgram = regexp.MustCompile(`^\w[\w.+-]*$`)

// Program returns the name of the binary that was started as path.
func Program(path string) string {
	if name := strings.TrimSuffix(filepath.Base(path), ".exe"); validProgram.MatchString(name) {
		return name
	}
	return DefaultProgram
}

// RenameHelp replaces DefaultProgram with the root command's name in the help of c and its
// subcommands, so that a custom binary's examples show its own name.
func RenameHelp(c *cobra.Command) {
	rename := strings.NewReplacer(DefaultProgram+" ", c.Root().Name()+" ").Replace
	c.Long, c.Example = rename(c.Long), rename(c.Example)
	if footer, ok := c.Annotations[Footer]; ok {
		c.Annotations[Footer] = rename(footer)
	}
	for _, sub := range c.Commands() {
		RenameHelp(sub)
	}
}
