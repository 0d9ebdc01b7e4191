package app

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
)

// storageCommand returns the commands for the embedded store, which is the gateway's built-in storage
// backend. All but "storage backup" open its files while no gateway runs.
func storageCommand(ctx context.Context, flags *configFlags) *cobra.Command {
	var execute bool
	create := flags.command(&cobra.Command{
		Use: "init", Short: "Create an empty store, for a gateway with storage.must_exist",
		Long: "Create an empty embedded store, which starts a new cluster. A gateway with\n" +
			"storage.must_exist needs this once, before its first start. Mount the volume first, and\n" +
			"run the command as the gateway's user. The exit code is 1 if there is a store already.",
		Example: "  kafka-gateway storage init --config gateway.yaml",
	}, func(p program, l loaded, _ []string) error { return p.createStorage(ctx, l) })
	verify := flags.command(&cobra.Command{
		Use: "verify", Short: "Read all metadata and records, and list problems",
		Long: "Read all metadata and records of the embedded store, and list problems. The exit code is 1\n" +
			"if there are any. Stop the gateway first.",
		Example: "  kafka-gateway storage verify --storage.dir data",
	}, func(p program, l loaded, _ []string) error { return p.maintainStorage(ctx, l, "verify", false) })
	repair := flags.command(&cobra.Command{
		Use: "repair", Short: "Show a plan to repair the store; --execute carries it out",
		Long: "Show a plan to repair the embedded store. Stop the gateway first.\n\n" +
			"A repair gives up damaged records. If you have a backup, restore that instead.",
		Example: "  kafka-gateway storage repair --storage.dir data\n  kafka-gateway storage repair --storage.dir data --execute",
	}, func(p program, l loaded, _ []string) error { return p.maintainStorage(ctx, l, "repair", execute) })
	repair.Flags().BoolVar(&execute, "execute", false, "repair the store, and keep the original files in the quarantine directory of storage.dir")
	return command.Family("storage", "Create, back up, restore, verify or repair the embedded store",
		create, backupCommand(ctx, flags), restoreCommand(ctx, flags), verify, repair)
}

// requireEmbedded returns an error that names the action if another backend is selected.
func (l loaded) requireEmbedded(action string) error {
	if l.Storage.Backend != string(chosen.Embedded) {
		return fmt.Errorf("storage %s works only on the embedded store, but storage.backend is %s", action, l.Storage.Backend)
	}
	return nil
}

func (p program) createStorage(ctx context.Context, l loaded) error {
	if err := l.requireEmbedded("init"); err != nil {
		return err
	}
	if err := embedded.Create(ctx, l.Storage.Config, embedded.Options{}); err != nil {
		return err
	}
	fmt.Fprintf(p.out, "Created an empty store in %s.\n", l.Storage.Dir)
	return nil
}

// maintainStorage runs the action "verify" or "repair". Unless execute is true, it changes nothing.
func (p program) maintainStorage(ctx context.Context, l loaded, action string, execute bool) error {
	if err := l.requireEmbedded(action); err != nil {
		return err
	}
	if err := l.checkStoreExists(); err != nil {
		return err
	}
	ctx = p.interruptible(ctx)
	progress := terminal.StartProgress(p.err, "verifying the store")
	plan, err := embedded.Verify(ctx, l.Storage.Config, embedded.Options{})
	progress.Stop()
	if err != nil {
		return err
	}
	p.showReport(plan, action == "repair")
	problems := english.Plural(len(plan.Problems), "problem", "")
	switch {
	case len(plan.Problems) == 0 && len(plan.Losses) > 0:
		p.showLosses(plan.Losses)
		return nil
	case len(plan.Problems) == 0:
		fmt.Fprintln(p.out, "No problems found.")
		return nil
	case action == "verify":
		return fmt.Errorf("found %s: restore a backup, or run %s storage repair to see what a repair would do", problems, p.name)
	case !execute:
		fmt.Fprintln(p.out, "Nothing has been changed. Add --execute to carry out this plan.")
		return nil
	}
	progress = terminal.StartProgress(p.err, "repairing the store")
	repaired, err := embedded.Repair(ctx, l.Storage.Config, embedded.Options{})
	progress.Stop()
	if err != nil {
		return fmt.Errorf("the repair is incomplete and can be run again: %w", err)
	}
	fmt.Fprintf(p.out, "Repaired %s.\n", problems)
	if repaired.Quarantine != "" {
		fmt.Fprintf(p.out, "The original files are in %s.\n", repaired.Quarantine)
	}
	return nil
}

// showReport prints the problems of a store, and how many topics, segments and records were
// checked. With showRepairs, it also prints how each problem would be repaired.
func (p program) showReport(r embedded.Report, showRepairs bool) {
	for _, problem := range r.Problems {
		fmt.Fprintf(p.out, "%s\n  problem: %s\n", cli.Printable(problem.Path), cli.Printable(problem.Description))
		if showRepairs {
			fmt.Fprintf(p.out, "  repair:  %s\n", problem.Action)
		}
	}
	fmt.Fprintf(p.out, "Checked %s, %s and %s.\n", english.Plural(r.Topics, "topic", ""),
		english.Plural(r.Segments, "segment", ""), english.Plural(int(r.Records), "intact record", ""))
}

// showLosses prints the losses of a store that needs no repair. They do not fail the command, because a
// backup of such a store is as good as the store.
func (p program) showLosses(losses []embedded.Problem) {
	for _, loss := range losses {
		fmt.Fprintf(p.out, "%s\n  warning: %s\n", cli.Printable(loss.Path), cli.Printable(loss.Description))
	}
	fmt.Fprintln(p.out, "The remaining files are intact. Restore the lost ones, or start the gateway and run topics accept-loss.")
}
