package app

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
)

// maintainStorage runs "storage verify" or "storage repair".
func (p program) maintainStorage(ctx context.Context, l loaded, line line) error {
	if l.Storage.Backend != string(chosen.Embedded) {
		return fmt.Errorf("storage %s works only on the embedded store, but storage.backend is %s", line.action, l.Storage.Backend)
	}
	if err := l.hasStore(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-p.signals:
			cancel()
		case <-ctx.Done():
		}
	}()
	plan, err := embedded.Verify(ctx, l.Storage.Config, embedded.Options{})
	if err != nil {
		return err
	}
	p.showReport(plan, line.action == "repair")
	problems := english.Plural(len(plan.Problems), "problem", "")
	switch {
	case len(plan.Problems) == 0:
		fmt.Fprintln(p.out, "No problems found.")
		return nil
	case line.action == "verify":
		return fmt.Errorf("found %s: restore a backup, or run kafka-gateway storage repair to see what a repair would do", problems)
	case !line.execute:
		fmt.Fprintln(p.out, "Nothing has been changed. Add --execute to carry out this plan.")
		return nil
	}
	done, err := embedded.Repair(ctx, l.Storage.Config, embedded.Options{})
	if err != nil {
		return fmt.Errorf("the repair is incomplete and can be run again: %w", err)
	}
	fmt.Fprintf(p.out, "Repaired %s.\n", problems)
	if done.Quarantine != "" {
		fmt.Fprintf(p.out, "The original files are in %s.\n", done.Quarantine)
	}
	return nil
}

// showReport prints the problems of a store, with their repairs if asked, and its size.
func (p program) showReport(r embedded.Report, actions bool) {
	for _, problem := range r.Problems {
		fmt.Fprintf(p.out, "%s\n  problem: %s\n", cli.Printable(problem.Path), cli.Printable(problem.Description))
		if actions {
			fmt.Fprintf(p.out, "  repair:  %s\n", problem.Action)
		}
	}
	fmt.Fprintf(p.out, "Checked %s, %s and %s.\n", english.Plural(r.Topics, "topic", ""),
		english.Plural(r.Segments, "segment", ""), english.Plural(int(r.Records), "intact record", ""))
}
