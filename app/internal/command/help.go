package command

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// width is the maximum length of a line of help.
const width = 90

// Footer is the key of a cobra annotation whose value is printed at the end of the command's help.
const Footer = "footer"

// WriteHelp prints the help of a command. For the root command it omits the flags and the
// headings, so that the help fits on one screen.
func WriteHelp(c *cobra.Command) {
	var b strings.Builder
	section := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&b, "\n%s%s\n", title, strings.TrimRight(text, "\n"))
		}
	}
	fmt.Fprintln(&b, strings.TrimSpace(cmp.Or(c.Long, c.Short+".")))
	switch {
	case c.HasSubCommands() && c.HasParent():
		section("Usage:\n  ", c.CommandPath()+" COMMAND [flags]")
	case c.HasParent() && c.Runnable():
		section("Usage:\n  ", c.UseLine())
	}
	if c.HasParent() {
		section("Available Commands:\n", subcommands(c))
	} else {
		b.WriteString(subcommands(c))
	}
	section("Examples:\n", c.Example)
	if c.HasParent() && c.Runnable() {
		// pflag prints boolSuffix after boolean flags that have a custom value type. Replace it with
		// spaces, which keeps the columns aligned.
		const boolSuffix = "[=true|false]"
		blank := strings.NewReplacer(boolSuffix, strings.Repeat(" ", len(boolSuffix)))
		common := pflag.NewFlagSet("common", pflag.ContinueOnError)
		common.AddFlagSet(c.PersistentFlags())
		common.AddFlagSet(c.InheritedFlags())
		section("Flags:\n", blank.Replace(c.LocalNonPersistentFlags().FlagUsagesWrapped(width)))
		section("Common Flags:\n", blank.Replace(common.FlagUsagesWrapped(width)))
	}
	section("", c.Annotations[Footer])
	fmt.Fprint(c.OutOrStdout(), b.String())
}

func subcommands(c *cobra.Command) string {
	var b strings.Builder
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&b, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	return b.String()
}
