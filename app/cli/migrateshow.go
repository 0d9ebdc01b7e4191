package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// This file has the "migrate" subcommands that change nothing: plan, status and verify. A "run" is one
// execution of "migrate run", and a "finding" is a warning or error to show to the user. A run
// copies topics from a source cluster to a target cluster, the two "sides". "migrate finish" ends the
// migration, and opens the target's topics to producers.

// migratePlan returns the "migrate plan" command, a dry run.
func migratePlan(o *migrateOptions) *cobra.Command {
	var scan bool
	c := &cobra.Command{
		Use: "plan", Short: "List what a run would copy, and what will not fit", Args: none,
		Long: "List what a run would copy, and everything that will not fit or will behave differently\n" +
			"on the target. This changes nothing, and exits with 1 if it finds an error.",
		Example: "  kafka-gateway migrate plan --from kafka:9092 --to gateway:9092 --offsets same",
		RunE: func(c *cobra.Command, _ []string) error {
			// o.do connects, shows the given text as the activity, runs the function and prints its result.
			return o.do(c, "planning", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				plan, err := m.Plan(ctx, scan)
				if err != nil {
					return nil, err
				}
				if migrate.HasErrors(plan.Findings) {
					first := plan.Findings[0] // errors come before warnings
					err = fmt.Errorf("a run would not copy everything; see the errors in the plan, of which the first is about %s", first.Subject)
				}
				return migratePlanned{plan}, err
			})
		},
	}
	// Add the flags that select topics and groups ("all" is their default, as the help shows it),
	// the --offsets flag, and the flags for what to create on the target.
	o.addSelection(c, "all")
	o.addOffsets(c)
	o.addCreation(c)
	c.Flags().BoolVar(&scan, "scan", false, "check the records of all topics, not only of those whose max.message.bytes exceeds the target's limit")
	return c
}

// migratePlanned is the output of "migrate plan".
type migratePlanned struct{ *migrate.Plan }

func (p migratePlanned) table(t *table) {
	var offsets, bytes, targetBytes int64
	t.row("TOPIC", "ACTION", "PARTITIONS", "OFFSETS", "SIZE", "SIZE ON TARGET")
	for _, topic := range p.Topics {
		t.row(topic.Name, topic.Action, topic.Partitions, topic.Offsets, byteSize(topic.Bytes), byteSize(topic.TargetBytes))
		// The totals omit blocked topics, which a run would not copy.
		if topic.Action != "blocked" {
			offsets, bytes, targetBytes = offsets+topic.Offsets, bytes+max(0, topic.Bytes), targetBytes+topic.TargetBytes
		}
	}
	if len(p.Groups) > 0 {
		t.gap()
		t.row("GROUP", "ACTION", "PARTITIONS", "LAG")
	}
	for _, g := range p.Groups {
		t.row(g.Name, g.Action, g.Partitions, g.Lag)
	}
	showFindings(t, p.Findings, p.LeftOut)
	t.gap()
	t.row(fmt.Sprintf("A run would copy up to %s from %s of logs, %s and %s. The records would take about %s on the target.",
		counted(offsets, "record"), byteSize(bytes), counted(p.ACLs, "ACL"), counted(p.Quotas, "quota"), byteSize(targetBytes)))
}

func showFindings(t *table, findings []migrate.Finding, leftOut []string) {
	if len(findings)+len(leftOut) > 0 {
		t.gap()
	}
	for _, f := range findings {
		t.row(fmt.Sprintf("%s: %s: %s", f.Severity, f.Subject, f.Message))
	}
	if len(leftOut) > 0 {
		t.row("left out: " + replicastatus.DescribeLeftOut(leftOut))
	}
}

// migrateStatus returns the "migrate status" command, which tells whether clients can move to the
// target without losing records.
func migrateStatus(o *migrateOptions) *cobra.Command {
	var observeFor time.Duration
	var check bool
	var step string
	c := &cobra.Command{
		Use: "status", Short: "Say for each topic and group whether clients can switch", Args: none,
		Long: "Say whether it is safe to switch each topic's producers and each group's consumers to the\n" +
			"target. This changes nothing, and can be used beside a run.",
		Example: "  kafka-gateway migrate status --from kafka:9092 --to gateway:9092 --ready-for consumers",
		RunE: func(c *cobra.Command, _ []string) error {
			return o.do(c, "comparing", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				status, err := m.Status(ctx, observeFor)
				if err != nil {
					return nil, err
				}
				// Diverged means that clients still used the source after the target was opened to
				// producers.
				if status.Diverged {
					err = errors.New("the source has received records or commits that the promoted topics lack")
				} else if step != "" { // --ready-for is set
					if err = status.Ready(step); err != nil {
						err = fmt.Errorf("not ready for %s: %w", step, err)
					}
				} else if check && !status.Safe {
					err = errors.New("it is not safe to switch all clients")
				}
				return migrateState{Status: status, refused: err != nil, target: o.to.asArguments(c.Flags())}, err
			})
		},
	}
	// Add the flags that select topics and groups. The string describes their default in the help:
	// those that earlier executions of "migrate run" selected.
	o.addSelection(c, "those of the runs")
	addObserve(c, &observeFor)
	o.addAccept(c)
	c.Flags().BoolVar(&o.SkipACLs, "skip-acls", false, "judge as finish does with this flag")
	c.Flags().Var(command.Enum(&step, migrate.StepConsumers, migrate.StepFinish, migrate.StepProducers), "ready-for",
		"exit with 1 unless this `step` is safe: consumers (switch the groups), finish, or producers (start them on the target)")
	c.Flags().BoolVar(&check, "check", false, "exit with 1 unless everything is safe to switch")
	return c
}

// addObserve adds the --observe flag, and binds it to observeFor.
func addObserve(c *cobra.Command, observeFor *time.Duration) {
	c.Flags().DurationVar(observeFor, "observe", 2*time.Second, "how long to watch the source for clients that still write")
}

// migrateState is the output of "migrate status".
type migrateState struct {
	*migrate.Status
	refused bool   // the command fails, for example because the step of --ready-for is not safe
	target  string // the arguments with which other commands reach the target
}

// showRecopy prints the commands that save and delete the stale copies, so that a run copies those topics again. A
// run never does that by itself: a stale copy may be the only one of some records, and the source may fail before
// the topic has been copied again.
func (s migrateState) showRecopy(t *table) {
	var stale, precious []string
	for _, topic := range s.Topics {
		if topic.State != "stale" || topic.Finished {
			continue
		}
		stale = append(stale, topic.Name)
		if topic.MayBeOnlyCopy() {
			precious = append(precious, topic.Name)
		}
	}
	if len(precious) > 0 {
		t.gap()
		t.row("The target may have the only copy of records that the source lacks. Save them first:")
	}
	for _, name := range precious {
		t.row("  kafka-gateway consume " + s.target + " -o :end --json -- " + name + " > ./" + name + ".jsonl")
	}
	if len(stale) > 0 {
		t.gap()
		t.row("If the source still has all that you need of the stale topics, delete their copies, and a run copies them again:")
		t.row("  kafka-gateway topics delete " + s.target + " -- " + strings.Join(stale, " "))
	}
}

func (s migrateState) table(t *table) {
	yesNo := map[bool]string{true: "yes", false: "no"}
	t.row("TOPIC", "SAFE", "STATE", "COPIED", "LAG", "DETAIL")
	for _, topic := range s.Topics {
		t.row(topic.Name, yesNo[topic.Safe], topic.State, topic.Records, topic.Lag, topic.Detail)
	}
	if len(s.Groups) > 0 {
		t.gap()
		t.row("GROUP", "SAFE", "STATE", "DETAIL")
	}
	for _, g := range s.Groups {
		t.row(g.Name, yesNo[g.Safe], g.State, g.Detail)
	}
	showFindings(t, s.Findings, s.LeftOut)
	if !s.RecordsCompared.IsZero() {
		t.row("note: " + replicastatus.DescribeComparison(s.RecordsCompared))
	}
	s.showRecopy(t)
	t.gap()
	switch {
	case !s.Safe:
		t.row("Switch only the clients whose topics or groups are safe.")
	case s.refused:
		t.row("The copy is complete, but the next step is not safe yet.")
	case s.Unselected > 0:
		t.row(fmt.Sprintf("It is safe to switch the clients of these topics. Not selected: %s of the source.", counted(s.Unselected, "topic")))
	case len(s.Findings) > 0:
		t.row("It is safe to switch all clients, once you have dealt with the warnings.")
	default:
		t.row("It is safe to switch all clients.")
	}
	if s.Safe && s.Ready(migrate.StepProducers) != nil {
		t.row(`Run "migrate finish" before you start producers on the target.`)
	}
}

// migrateVerify returns the "migrate verify" command, which compares the records of both clusters.
func migrateVerify(o *migrateOptions) *cobra.Command {
	c := &cobra.Command{
		Use: "verify", Short: "Compare both sides record by record", Args: none,
		Long: "Compare the order, key, value, headers and timestamp of every committed record on both\n" +
			"sides, and with --offsets same its offset. Exit with 1 on a difference. A record that is\n" +
			"not copied yet is one.",
		Example: "  kafka-gateway migrate verify --from kafka:9092 --to gateway:9092 --topics 'orders*'",
		RunE: func(c *cobra.Command, _ []string) error {
			return o.do(c, "verifying", func(ctx context.Context, m *migrate.Migration, d display) (result, error) {
				verification, err := m.Verify(ctx, &d.Records)
				if verification == nil {
					return nil, err
				}
				return migrateVerified{verification}, err
			})
		},
	}
	o.addSelection(c, "those of the runs") // adds the flags that select topics, as in migrateStatus
	return c
}

// migrateVerified is the output of "migrate verify". REMOVED counts the copied records that the source
// has since removed. NEWER counts the records written to the target after "migrate finish".
type migrateVerified struct{ *migrate.Verification }

func (v migrateVerified) table(t *table) {
	t.row("TOPIC", "EQUAL", "DIFFERENT", "REMOVED", "NEWER", "SOURCE ONLY")
	for _, topic := range v.Topics {
		t.row(topic.Name, topic.Equal, topic.Different, topic.Removed, topic.Newer, topic.SourceOnly)
	}
	showFindings(t, v.Findings, v.LeftOut)
	t.gap()
	// SourceOnly counts the records that the target has removed but the source still has. remover
	// is the subject of the sentence that reports them.
	remover := "since finish, the target"
	if v.Offsets == migrate.Same {
		remover = "the target's compaction or retention"
	}
	for _, topic := range v.Topics {
		if topic.SourceOnly > 0 {
			t.row(fmt.Sprintf("%s: %s has removed %s that the source still has", topic.Name, remover, counted(topic.SourceOnly, "record")))
		}
		for _, example := range topic.Examples {
			t.row(topic.Name + ": " + example)
		}
	}
	if v.Equal {
		t.row("No differences.")
	}
}
