package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// migratePromote returns the "migrate promote" command, which fails over to the target cluster when
// the source cluster is lost. "migrate run" keeps each copied topic as a mirror, which is read-only.
// Promoting a mirror makes it an ordinary topic that accepts producers, even if it lacks the source's
// latest records. In the help, a "run" is an earlier execution of "migrate run".
func migratePromote(o *migrateOptions) *cobra.Command {
	var drill bool
	c := &cobra.Command{
		Use: "promote", Short: "Open the mirrors to producers when the source is lost", Args: none,
		Long: "Make the mirrors ordinary topics, whatever they still lack, and stop any run. This needs\n" +
			"only --to, and can be repeated but not undone. While the source works, use\n" +
			"\"migrate finish\". A gateway with replica.source follows nothing afterwards, even after\n" +
			"a restart, unless it is a --drill, or the selection leaves a mirror of a topic that the\n" +
			"source still has.\n\n" +
			"If the source has gained a DENY of WRITE that the target lacks, promote refuses. Create\n" +
			"that ACL on the target, or promote without it with --accept acls.",
		Example: "  kafka-gateway migrate promote --to replica:9092\n" +
			"  kafka-gateway migrate promote --to replica:9092 --topics drill --drill",
		RunE: func(c *cobra.Command, _ []string) error {
			promote := (*migrate.Migration).Promote
			if drill && !c.Flags().Changed("topics") {
				return UsageError{errors.New("--drill needs --topics")}
			} else if drill {
				promote = (*migrate.Migration).Drill
			}
			// o.do connects, shows the given text as the activity, runs the function and prints its result.
			return o.do(c, "promoting", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				promotion, err := promote(m, ctx)
				if promotion == nil {
					return nil, err
				}
				return migratePromoted{promotion}, err
			})
		},
	}
	// Add the flags that select topics. The string describes their default in the help: the topics
	// that earlier executions of "migrate run" selected.
	o.addSelection(c, "those of the runs")
	c.Flags().BoolVar(&o.SkipQuotas, "skip-quotas", false, "do not set the quotas that the runs have left out")
	c.Flags().StringSliceVar(&o.AcceptedKinds, "accept", nil, "`problems` that do not prevent the promotion: acls (the target lacks new DENY WRITE ACLs)")
	c.Flags().BoolVar(&drill, "drill", false, "keep the replica following, even if --topics names its last mirror")
	return c
}

// migratePromoted is the command's output. For each topic, it shows how current the copy was: the
// last time at which it had all of the source's records (COMPLETE UNTIL), and the time of the
// consumer offsets that were copied last (COMMITS AS OF).
type migratePromoted struct{ *migrate.Promotion }

func (p migratePromoted) table(t *table) {
	t.row("TOPIC", "ACTION", "COMPLETE UNTIL", "COMMITS AS OF", "DETAIL")
	for _, topic := range p.Topics {
		var details []string
		if topic.Stale {
			details = append(details, "stale: it may keep keys that the source had deleted")
		}
		if topic.Deleted {
			details = append(details, "deleted or recreated on the source: reset the applications that keep state in it")
		}
		if len(topic.LeftAlone) > 0 { // groups whose offsets were not copied, because they were active on the target
			details = append(details, "groups left alone, because they were active here: "+strings.Join(topic.LeftAlone, ", "))
		}
		complete, commits := timeAndAge(topic.Complete, topic.CompleteInDoubt), timeAndAge(topic.Commits, topic.CommitsInDoubt)
		t.row(topic.Name, topic.Action, complete, commits, strings.Join(details, "; "))
	}
	showFindings(t, p.Findings, p.LeftOut)
	if p.Quotas > 0 {
		t.gap()
		t.row(counted(p.Quotas, "quota") + " set")
	}
}

// timeAndAge formats a time together with how long ago it was, or "never" for the zero time.
func timeAndAge(at time.Time, inDoubt bool) string {
	switch {
	case inDoubt:
		return "unknown"
	case at.IsZero():
		return "never"
	}
	age := time.Since(at).Round(time.Second)
	if age < 0 {
		return at.Format(time.RFC3339) + " (ahead of this machine's clock)"
	}
	return fmt.Sprintf("%s (%s ago)", at.Format(time.RFC3339), parse.FormatDuration(age))
}
