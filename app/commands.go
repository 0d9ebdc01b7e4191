package app

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/app/internal/terminal"
)

// This file builds the command line. A program holds the arguments, streams, signals and fx modules
// of one run. A value of type loaded is the configuration that was read for that run.

// commands returns the tree of all commands. Those that are Kafka clients come from package cli.
func (p program) commands(ctx context.Context) *cobra.Command {
	p.name = cmp.Or(p.name, command.DefaultProgram)
	flags := newConfigFlags(p)
	var exitWithStdin, check bool
	serve := func(p program, l loaded, _ []string) error {
		if err := l.checkOpenListeners(p.environ); err != nil {
			return err
		}
		if check {
			return p.preflight(l)
		}
		return p.serve(ctx, l, exitWithStdin)
	}
	// flags.command gives a command the configuration flags, and makes it call serve with the
	// loaded configuration.
	root := flags.command(&cobra.Command{
		Use: p.name,
		Long: "Usage: kafka-gateway [COMMAND] [--config FILE] [--KEY VALUE]... | --version\n" +
			`kafka-gateway serves Kafka clients. See "help COMMAND" or "help keys". Commands:`,
		Annotations: map[string]string{}, // no footer, so that the help fits on one screen
	}, serve)
	root.SetIn(p.in)
	root.SetOut(p.out)
	root.SetErr(p.err)
	addVersion(root, flags)
	serveCommand := flags.command(&cobra.Command{
		Use: "serve", Short: "Run the gateway (the default command); --dev suits tests",
		Long: "Run the gateway. SIGTERM or SIGINT shuts it down gracefully; a second signal stops it\n" +
			"immediately. SIGHUP makes it reread its certificates and its users file. --dev changes\n" +
			"defaults for a laptop or a test, and logs which.",
		Example: "  kafka-gateway serve --config gateway.yaml\n" +
			"  kafka-gateway serve --storage.dir /var/lib/gateway\n" +
			"  kafka-gateway serve --dev --listen 127.0.0.1:0 --exit-with-stdin",
	}, serve)
	for _, c := range []*cobra.Command{root, serveCommand} {
		c.Flags().BoolVar(&exitWithStdin, "exit-with-stdin", false, "shut down when standard input closes, as it does when a test is killed")
		c.Flags().BoolVar(&check, "check", false, "only check the configuration, the certificates and the users file")
	}
	root.Flags().Lookup("exit-with-stdin").Hidden = true
	root.Flags().Lookup("check").Hidden = true
	root.AddCommand(
		serveCommand, readyCommand(ctx, flags), configCommand(flags), apisCommand(flags), doctorCommand(ctx, flags), storageCommand(ctx, flags), p.scramCommand(ctx),
	)
	cli.AddCommands(root, p.environ)
	// A signal cancels the commands that are Kafka clients. The others handle signals themselves.
	clientCommands := cli.Commands()
	for _, c := range root.Commands() {
		if slices.Contains(clientCommands, c.Name()) {
			c.PersistentPreRun = func(c *cobra.Command, _ []string) {
				c.SetContext(container.WithLocalGateway(p.interruptible(ctx), sync.OnceValue(p.localGateway)))
				if command.Name(c) == "migrate run" { // the replica's service
					p.onHangup(func() { fmt.Fprintln(p.err, "kafka-gateway: SIGHUP is ignored; changed files need a restart") })
				}
			}
		}
		if c.Name() == "offsets" {
			addOffsetFileCommands(ctx, c, flags)
		}
	}
	command.RenameHelp(root) // puts the binary's own name into the help texts
	root.InitDefaultCompletionCmd(p.args...)
	addHelp(root, flags)
	return root
}

// addVersion adds the command version and the flag --version.
func addVersion(root *cobra.Command, flags *configFlags) {
	c := &cobra.Command{
		Use: "version", Short: "Print version and build information", Args: command.NoArgs,
		Example: "  kafka-gateway version",
		Run:     func(c *cobra.Command, _ []string) { writeVersion(c.OutOrStdout(), readBuild()) },
	}
	flags.addTo(c)
	c.Flags().Lookup("config").Hidden = true
	root.AddCommand(c)
	wantVersion, serve := root.Flags().Bool("version", false, "print version and build information"), root.RunE
	root.RunE = func(root *cobra.Command, args []string) error {
		if *wantVersion {
			writeVersion(root.OutOrStdout(), readBuild())
			return nil
		}
		return serve(root, args)
	}
}

func apisCommand(flags *configFlags) *cobra.Command {
	var acl bool
	c := flags.command(&cobra.Command{
		Use: "apis", Short: "List the supported Kafka APIs",
		Long: "List the supported APIs with their versions and handlers, and how each handles malformed\n" +
			"requests. This command does not start the gateway.",
		Example: "  kafka-gateway apis\n  kafka-gateway apis --acl",
	}, func(p program, l loaded, _ []string) error {
		if acl {
			return showChecks(p.out, l, p.modules)
		}
		return showAPIs(p.out, l, p.modules)
	})
	c.Flags().BoolVar(&acl, "acl", false, "list each API's authorization checks: operation, resource, result if denied")
	return c
}

// addOffsetFileCommands adds "offsets export" and "offsets import". They open the storage backend
// directly, instead of connecting to a gateway.
func addOffsetFileCommands(ctx context.Context, offsets *cobra.Command, flags *configFlags) {
	// add adds one subcommand. activity is the text of its progress line.
	add := func(use, short, long, activity string, run func(program, context.Context, loaded, string) error) *cobra.Command {
		c := flags.command(&cobra.Command{
			Use: use, Short: short, Long: long + "\nStop the gateway before you run this command.",
			Args:             func(c *cobra.Command, args []string) error { return command.NoArgs(c, args[min(len(args), 1):]) },
			PersistentPreRun: func(*cobra.Command, []string) {}, // run handles signals itself
		}, func(p program, l loaded, args []string) error {
			file := ""
			if len(args) > 0 && args[0] != "-" {
				file = args[0]
			}
			// Without a file, the user may be typing the input, which a progress line would erase.
			if file != "" || !terminal.Is(p.in) {
				progress := terminal.StartProgress(p.err, activity)
				defer progress.Stop()
				p.out, p.err = progress.Above(p.out), progress.Above(p.err)
			}
			return run(p, ctx, l, file)
		})
		offsets.AddCommand(c)
		return c
	}
	var fromApache bool
	export := add("export [FILE]", "Write all committed offsets to a file",
		"Write all committed offsets as JSON lines to FILE or standard output.", "exporting offsets",
		func(p program, ctx context.Context, l loaded, file string) error {
			if fromApache {
				return p.exportApacheOffsets(ctx, l, file)
			}
			return p.exportOffsets(ctx, l, file)
		})
	export.Example = "  kafka-gateway offsets export offsets.jsonl --config gateway.yaml"
	export.Flags().BoolVar(&fromApache, "from-apache", false, "export the offsets that Apache Iggy's own Kafka gateway has stored in Iggy")
	restore := add("import [FILE]", "Commit the offsets in an exported file",
		"Commit the exported offsets in FILE or standard input.", "importing offsets", program.importOffsets)
	restore.Example = "  kafka-gateway offsets import offsets.jsonl --config gateway.yaml"
	offsets.Short = "List partition offsets; export and import committed offsets"
}

// interruptible returns a context that is also canceled by a signal. The caller must cancel ctx
// eventually, to end the goroutine that waits for the signal.
func (p program) interruptible(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-p.signals:
		case <-ctx.Done():
		}
	}()
	return ctx
}

// withHelpHint extends a usage error with the advice to run the command with --help.
func withHelpHint(c *cobra.Command, err error) error {
	return fmt.Errorf("%w; see %s --help", err, c.CommandPath())
}
