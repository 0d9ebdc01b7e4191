// Package command gives a cobra tree the behavior that all of the gateway's commands share:
// flag parsing, help, and the distinction between a wrong command line and a failure.
package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Result is the outcome of a command line.
type Result struct {
	Command *cobra.Command // the command that the line names, or the last valid parent on its path
	Err     error
	Started bool // the line was valid, and the command ran
}

// Execute runs a command line. It prints no errors. A tree can be executed once.
func Execute(ctx context.Context, root *cobra.Command, args []string) (r Result) {
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetArgs(append([]string{}, args...)) // cobra reads os.Args for nil
	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		if words := c.Flags().Args(); !c.HasParent() && len(words) > 0 { // as in "typo --help"
			r.Err = unknownCommandError(c, words[0])
			return
		}
		WriteHelp(c)
	})
	root.SetFlagErrorFunc(flagError)
	prepare(root, &r.Started)
	c, err := root.ExecuteContextC(ctx)
	r.Command, r.Err = cmp.Or(c, root), cmp.Or(err, r.Err)
	return r
}

// prepare sets up a command and all its subcommands. It makes them set *started when they run, and
// makes their flags accept the same syntax as configuration values. It returns their boolean flags.
func prepare(c *cobra.Command, started *bool) (boolFlags []*pflag.Flag) {
	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) error {
			*started = true
			return run(c, args)
		}
	}
	c.InitDefaultHelpFlag()
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		useSharedParser(f)
		if f.NoOptDefVal != "" {
			boolFlags = append(boolFlags, f)
		}
	})
	for _, sub := range c.Commands() {
		boolFlags = append(boolFlags, prepare(sub, started)...)
	}
	// Cobra assumes that an unknown flag takes a value, so in "--json doctor" it would take the
	// command for the value of --json. To prevent that, declare the subcommands' boolean flags on
	// the parent too, as hidden placeholders.
	for _, f := range boolFlags {
		if c.Flags().Lookup(f.Name) == nil {
			c.Flags().AddFlag(&pflag.Flag{Name: f.Name, NoOptDefVal: "true", Hidden: true, Value: misplacedFlag{}})
		}
	}
	return boolFlags
}

// misplacedFlag is the value of a placeholder flag that prepare adds. Its Set method fails, because
// it is called only if the command line names no subcommand that has the flag.
type misplacedFlag struct{}

func (misplacedFlag) Set(string) error { return errors.New("the flag belongs to another command") }
func (misplacedFlag) String() string   { return "" }
func (misplacedFlag) Type() string     { return "bool" }

// Family returns a command that only holds subcommands.
func Family(use, short string, members ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: NeedsSubcommand,
		Run: func(*cobra.Command, []string) {}, // cobra checks only the arguments of a runnable command
	}
	c.AddCommand(members...)
	return c
}

// NeedsSubcommand rejects a command line that ends at a command with subcommands.
func NeedsSubcommand(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommandError(c, args[0])
	}
	return fmt.Errorf("%s needs a command: %s", Name(c), subcommandNames(c))
}

// NoArgs rejects all arguments.
func NoArgs(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case slices.Contains([]string{"true", "false", "yes", "no"}, strings.ToLower(args[0])):
		return fmt.Errorf("unexpected argument %q; write the value of a boolean flag as --flag=%s", args[0], args[0])
	case c.HasSubCommands():
		return unknownCommandError(c, args[0])
	}
	return fmt.Errorf("%s takes no %q", Name(c), args[0])
}

func unknownCommandError(parent *cobra.Command, word string) error {
	var hint string
	if similar := suggestions(parent, word); len(similar) > 0 {
		hint = " (did you mean " + strings.Join(similar, " or ") + "?)"
	}
	if parent.HasParent() {
		return fmt.Errorf("unknown command %q of %s%s; it has %s", word, Name(parent), hint, subcommandNames(parent))
	}
	return fmt.Errorf("unknown command %q%s", word, hint)
}

// suggestions returns the commands that a user may mean by word, which parent does not have. They
// are the subcommands that have a similar name or list the word in SuggestFor, or else a top-level
// command of that name, as for rpk's "topic produce".
func suggestions(parent *cobra.Command, word string) (names []string) {
	parent.SuggestionsMinimumDistance = 2
	for _, name := range slices.Compact(parent.SuggestionsFor(word)) {
		names = append(names, strings.TrimSpace(Name(parent)+" "+name))
	}
	for _, c := range parent.Root().Commands() {
		if len(names) == 0 && c.IsAvailableCommand() && (c.Name() == word || c.HasAlias(word)) {
			names = append(names, c.Name())
		}
	}
	return names
}

func subcommandNames(parent *cobra.Command) string {
	var words []string
	for _, c := range parent.Commands() {
		words = append(words, c.Name())
	}
	return strings.Join(words, ", ")
}

// Name returns the words of a command without the program's name, as in "topics list".
func Name(c *cobra.Command) string {
	_, name, _ := strings.Cut(c.CommandPath(), " ")
	return name
}
