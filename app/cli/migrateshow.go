package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/internal/feature/migrate"
)

func migratePlan(o *migrateOptions) *cobra.Command {
	var scan bool
	c := &cobra.Command{
		Use: "plan", Short: "List what a run would copy, and what will not fit", Args: none,
		Long: "List what a run would copy, and everything that will not fit or will behave differently\n" +
			"on the target. This changes nothing.",
		Example: "  kafka-gateway migrate plan --from kafka:9092 --to gateway:9092 --topics 'shop.*'",
		RunE: func(c *cobra.Command, _ []string) error {
			return o.do(c, "planning", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				plan, err := m.Plan(ctx, scan)
				if err != nil {
					return nil, err
				}
				return migratePlanned{plan}, nil
			})
		},
	}
	o.addSelection(c, "all")
	o.addCreation(c)
	c.Flags().BoolVar(&scan, "scan", false, "check the records of all topics, not only of those whose max.message.bytes exceeds the target's limit")
	return c
}

type migratePlanned struct{ *migrate.Plan }

func (p migratePlanned) table(t *table) {
	var offsets, bytes int64
	t.row("TOPIC", "ACTION", "PARTITIONS", "OFFSETS", "SIZE")
	for _, topic := range p.Topics {
		if t.row(topic.Name, topic.Action, topic.Partitions, topic.Offsets, byteSize(topic.Bytes)); topic.Action != "blocked" {
			offsets, bytes = offsets+topic.Offsets, bytes+max(0, topic.Bytes)
		}
	}
	if len(p.Groups) > 0 {
		t.gap()
		t.row("GROUP", "ACTION", "PARTITIONS", "LAG")
	}
	for _, g := range p.Groups {
		t.row(g.Name, g.Action, g.Partitions, g.Lag)
	}
	showFindings(t, p.Findings)
	t.gap()
	t.row(fmt.Sprintf("A run would copy up to %s from %s of logs, %s and %s.",
		counted(offsets, "record"), byteSize(bytes), counted(p.ACLs, "ACL"), counted(p.Quotas, "quota")))
}

func showFindings(t *table, findings []migrate.Finding) {
	if len(findings) > 0 {
		t.gap()
	}
	for _, f := range findings {
		t.row(fmt.Sprintf("%s: %s: %s", f.Severity, f.Subject, f.Message))
	}
}

func migrateStatus(o *migrateOptions) *cobra.Command {
	var watch time.Duration
	var check bool
	c := &cobra.Command{
		Use: "status", Short: "Say for each topic and group whether clients can switch", Args: none,
		Long: "Say whether it is safe to switch each topic's producers and each group's consumers to the\n" +
			"target. This changes nothing, and can be used beside a run.",
		RunE: func(c *cobra.Command, _ []string) error {
			return o.do(c, "comparing", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				status, err := m.Status(ctx, watch)
				if err != nil {
					return nil, err
				}
				if check && !status.Safe {
					err = errors.New("it is not safe to switch all clients")
				}
				return migrateState{status}, err
			})
		},
	}
	o.addSelection(c, "those of the runs")
	c.Flags().DurationVar(&watch, "observe", 2*time.Second, "how long to watch the source for producers that still write")
	c.Flags().BoolVar(&check, "check", false, "exit with 1 unless everything is safe to switch")
	return c
}

type migrateState struct{ *migrate.Status }

func (s migrateState) table(t *table) {
	word := map[bool]string{true: "yes", false: "no"}
	t.row("TOPIC", "SAFE", "STATE", "COPIED", "LAG", "DETAIL")
	for _, topic := range s.Topics {
		t.row(topic.Name, word[topic.Safe], topic.State, topic.Records, topic.Lag, topic.Detail)
	}
	if len(s.Groups) > 0 {
		t.gap()
		t.row("GROUP", "SAFE", "STATE", "DETAIL")
	}
	for _, g := range s.Groups {
		t.row(g.Name, word[g.Safe], g.State, g.Detail)
	}
	showFindings(t, s.Findings)
	if t.gap(); s.Safe {
		t.row("It is safe to switch all clients.")
	} else {
		t.row("Switch only the clients whose topics or groups are safe.")
	}
}

func migrateVerify(o *migrateOptions) *cobra.Command {
	c := &cobra.Command{
		Use: "verify", Short: "Compare both sides record by record", Args: none,
		Long: "Compare the order, key, value, headers and timestamp of every committed record on both\n" +
			"sides, and exit with 1 on a difference. A record that is not copied yet is one.",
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
	o.addSelection(c, "those of the runs")
	return c
}

type migrateVerified struct{ *migrate.Verification }

func (v migrateVerified) table(t *table) {
	t.row("TOPIC", "EQUAL", "DIFFERENT", "REMOVED", "NEWER", "SOURCE ONLY")
	for _, topic := range v.Topics {
		t.row(topic.Name, topic.Equal, topic.Different, topic.Removed, topic.Newer, topic.SourceOnly)
	}
	t.gap()
	for _, topic := range v.Topics {
		if topic.SourceOnly > 0 {
			t.row(fmt.Sprintf("%s: since finish, the target has removed %s that the source still has", topic.Name, counted(topic.SourceOnly, "record")))
		}
		for _, example := range topic.Examples {
			t.row(topic.Name + ": " + example)
		}
	}
	if v.Equal {
		t.row("No differences.")
	}
}
