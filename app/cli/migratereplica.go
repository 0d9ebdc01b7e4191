package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/internal/replication/migrate"
)

// migrateAccept returns the "migrate accept" command. A source that has lost records may have been restored from a
// backup, and then has outdated ACLs, quotas, users and commits too. Its replica therefore stops copying such
// changes, until the operator allows them with this command.
func migrateAccept(o *migrateOptions) *cobra.Command {
	return &cobra.Command{
		Use: "accept", Short: "Resume copying ACLs, quotas, users and offset rewinds after a source's loss", Args: none,
		Long: "After the source has lost records, as a restored backup has, a replica changes no ACL,\n" +
			"quota or user, and moves no commit back. This lets it make those changes, which \"doctor\"\n" +
			"lists. If the replica is the better copy, promote it instead. This needs only --to.",
		Example: "  kafka-gateway migrate accept --to replica:9092",
		RunE: func(c *cobra.Command, _ []string) error {
			return o.do(c, "accepting", func(ctx context.Context, m *migrate.Migration, d display) (result, error) {
				// Accept returns the partition in which the loss was last found, which the output names.
				partition, err := m.Accept(ctx)
				if err != nil {
					return nil, err
				}
				if partition == "" {
					d.say("no change is waiting")
					return migrateDone{"accepted", []string{}}, nil // not nil, which JSON would show as null
				}
				return migrateDone{"accepted", []string{partition}}, nil
			})
		},
	}
}

// migrateAdopt returns the "migrate adopt" command. A replica never changes a user that was created on
// it, until that user is adopted.
func migrateAdopt(o *migrateOptions) *cobra.Command {
	return &cobra.Command{
		Use: "adopt USER...", Short: "Overwrite or delete users created on a replica, to match the source",
		Long: "Let a replica inside a gateway treat local SCRAM users as copies. Within seconds, they\n" +
			"get the source's credentials, or are deleted if the source does not have them. * stands\n" +
			"for any characters. Users in the users file, and super users of only the replica, never\n" +
			"change. This needs only --to.",
		Example: "  kafka-gateway migrate adopt --to replica:9092 alice 'app-*'",
		RunE:    o.onNames("adopting", "adopted", "user", (*migrate.Migration).Adopt),
	}
}

// migrateDiscard returns the "migrate discard" command. A replica keeps its copy of a deleted topic, in
// case the deletion was a mistake.
func migrateDiscard(o *migrateOptions) *cobra.Command {
	return &cobra.Command{
		Use: "discard TOPIC...", Short: "Delete the mirrors of topics that the source has deleted",
		Long: "Delete the mirrors of topics that the source has deleted, or has deleted and recreated.\n" +
			"Any other topic is refused. This needs only --to, and cannot be undone.",
		Example: "  kafka-gateway migrate discard --to replica:9092 orders",
		RunE:    o.onNames("discarding", "discarded", "topic", (*migrate.Migration).Discard),
	}
}

// onNames returns the body of a command that does something to the users or topics that its arguments name.
func (o *migrateOptions) onNames(activity, action, noun string, operation func(*migrate.Migration, context.Context, []string) ([]string, error)) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return UsageError{fmt.Errorf("%s needs the name of a %s", nameOf(c), noun)}
		}
		return o.do(c, activity, func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
			names, err := operation(m, ctx, args)
			if len(names) == 0 {
				return nil, err
			}
			return migrateDone{action, names}, err
		})
	}
}

// migrateDone is the output of "migrate accept", "migrate adopt" and "migrate discard".
type migrateDone struct {
	Action string   `json:"action"`
	Names  []string `json:"names"`
}

func (d migrateDone) table(t *table) {
	for _, name := range d.Names {
		t.row(d.Action, name)
	}
}
