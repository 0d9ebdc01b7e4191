package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// defaultRegistry is the address of the registry of a gateway that runs with --dev.
const defaultRegistry = "http://127.0.0.1:8081"

// schemaCommands holds what the subcommands of "schemas" share.
type schemaCommands struct {
	*options
	registry registryFlags
}

// schemasFamily returns the "schemas" command, which only holds subcommands.
func schemasFamily(o *options) *cobra.Command {
	s := &schemaCommands{options: o}
	c := family("schemas", "List, register, check and delete schemas in a schema registry",
		s.list(), s.get(), s.create(), s.check(), s.delete(), s.copy(), s.skipIDs())
	c.Long = c.Short + ".\n\n" +
		"Without a registry in --registry or the profile, they use the cluster's built-in one.\n" +
		"If no cluster is named or found either, changes go to " + defaultRegistry + "."
	c.Example = "  kafka-gateway schemas create orders-value order.avsc\n  kafka-gateway schemas list --registry https://registry.example.com"
	s.registry.addFlags(c.PersistentFlags(), "`URL` of the schema registry")
	return c
}

// schemaAction is the body of a subcommand.
type schemaAction func(ctx context.Context, c *cobra.Command, registry *schemas.Registry, args []string) (result, error)

// reading returns the RunE of a subcommand that changes nothing.
func (s *schemaCommands) reading(work schemaAction) func(*cobra.Command, []string) error {
	return s.runLocally(func(c *cobra.Command, args []string) (result, error) {
		s.runningCommand = c
		if s.registry == (registryFlags{}) {
			s.registry.URL = builtinRegistry
		}
		return s.run(c, args, work)
	})
}

// writing returns the RunE of a subcommand that changes the registry. Such a command needs the registry's HTTP
// listener, whereas one that only reads can use the topic _schemas.
func (s *schemaCommands) writing(work schemaAction) func(*cobra.Command, []string) error {
	return s.runLocally(func(c *cobra.Command, args []string) (result, error) {
		s.runningCommand = c
		if err := s.findRegistry(c.Context()); err != nil {
			return nil, err
		}
		return s.run(c, args, work)
	})
}

// findRegistry sets the registry's URL, unless the user has. It asks the cluster. If that fails, it falls back to
// defaultRegistry, but only if the user has named no cluster: a change must not go to another cluster's registry.
func (s *schemaCommands) findRegistry(ctx context.Context) error {
	wantsBuiltin := s.registry.URL == builtinRegistry
	if s.registry.URL != "" && !wantsBuiltin {
		return nil
	}
	err := s.registry.find(ctx, s.options)
	if err == nil || wantsBuiltin || s.namesCluster() {
		return err
	}
	s.registry.URL = defaultRegistry
	return nil
}

// namesCluster reports whether the user has said which cluster to use.
func (s *schemaCommands) namesCluster() bool {
	return s.bootstrap != nil || s.fromEnv != nil || s.connection.CommandConfig != ""
}

func (s *schemaCommands) run(c *cobra.Command, args []string, work schemaAction) (result, error) {
	ctx, cancel := c.Context(), func() {}
	if c.Name() != "copy" { // its timeout is for each request
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
	}
	defer cancel()
	registry, closeRegistry, err := s.registry.open(ctx, s.options)
	if err != nil {
		return nil, err
	}
	defer closeRegistry()
	output, err := work(ctx, c, registry, args)
	if err != nil && ctx.Err() != nil {
		// Report the timeout or the signal in place of err. If a change is only half done, the user must still learn that.
		left, _ := errors.AsType[schemas.LeftBehind](err)
		err = errors.Join(s.explainError(c, ctx.Err()), left.Err)
	}
	return output, err
}

type versionRow struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id"`
	Type    string `json:"type"`
	Deleted bool   `json:"deleted,omitempty"`
}

type versionRows []versionRow

func rowsOfVersions(versions ...schemas.Version) versionRows {
	rows := versionRows{}
	for _, v := range versions {
		rows = append(rows, versionRow{v.Subject, v.Version, v.ID, v.Type.String(), v.Deleted})
	}
	return rows
}

func (rows versionRows) table(t *table) {
	t.row("SUBJECT", "VERSION", "ID", "TYPE")
	for _, r := range rows {
		version := strconv.Itoa(r.Version)
		if r.Deleted {
			version += " (deleted)"
		}
		t.row(r.Subject, version, r.ID, r.Type)
	}
}

func optionalSubject(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return requireOneName("subject")(c, args)
}

func (s *schemaCommands) list() *cobra.Command {
	c := &cobra.Command{Use: "list [SUBJECT]", Short: "List the subjects with their latest versions, or the versions of one", Args: optionalSubject,
		Example: "  kafka-gateway schemas list\n  kafka-gateway schemas list orders-value --deleted"}
	deleted := c.Flags().Bool("deleted", false, "include what is soft-deleted")
	c.RunE = s.reading(func(ctx context.Context, _ *cobra.Command, registry *schemas.Registry, args []string) (_ result, err error) {
		var versions []schemas.Version
		if len(args) > 0 {
			versions, err = registry.Versions(ctx, args[0], *deleted)
		} else if args, err = registry.Subjects(ctx, *deleted); err == nil {
			versions, err = registry.Newest(ctx, args)
		}
		if err != nil {
			return nil, err
		}
		return rowsOfVersions(versions...), nil
	})
	return c
}

// shownSchema prints only its text, so that the output is a schema file.
type shownSchema struct{ schemas.Version }

func (s shownSchema) table(t *table) {
	for _, line := range s.Lines() {
		t.rows = append(t.rows, []string{Printable(line)})
	}
}

func (s *schemaCommands) get() *cobra.Command {
	c := &cobra.Command{Use: "get [SUBJECT]", Short: "Print a version of a subject, or the schema with an ID",
		Example: "  kafka-gateway schemas get orders-value --version 1\n  kafka-gateway schemas get --id 7"}
	version, id := c.Flags().Int("version", 0, "version of the subject (default: the latest)"), c.Flags().Int("id", 0, "schema ID, in place of a subject")
	c.Args = func(c *cobra.Command, args []string) error {
		if byID := c.Flags().Changed("id"); byID == (len(args) > 0) || byID && *version != 0 {
			return UsageError{errors.New("schemas get needs either a subject or --id")}
		}
		return errors.Join(optionalSubject(c, args), checkVersion(c, *version))
	}
	c.RunE = s.reading(func(ctx context.Context, _ *cobra.Command, registry *schemas.Registry, args []string) (_ result, err error) {
		var v schemas.Version
		switch {
		case len(args) == 0:
			v, err = registry.ByID(ctx, *id)
		case *version == 0:
			v, err = registry.Version(ctx, args[0], schemas.Latest, false)
		default:
			v, err = registry.Version(ctx, args[0], *version, true)
		}
		if err != nil {
			return nil, err
		}
		return shownSchema{v}, nil
	})
	return c
}

func checkVersion(c *cobra.Command, version int) error {
	if c.Flags().Changed("version") && version < 1 {
		return UsageError{errors.New("--version must be at least 1")}
	}
	return nil
}

func (s *schemaCommands) delete() *cobra.Command {
	c := &cobra.Command{Use: "delete SUBJECT...", Short: "Delete subjects, or one version of each",
		Long:    "Delete subjects, or one version of each.\nWithout --permanent, consumers can still read the records that have these schemas.",
		Example: "  kafka-gateway schemas delete orders-value --version 1"}
	version := c.Flags().Int("version", 0, "version to delete (default: all)")
	permanent := c.Flags().Bool("permanent", false, "also remove the schemas, which makes their records unreadable")
	c.Args = func(c *cobra.Command, args []string) error {
		return errors.Join(requireNames("subject")(c, args), checkVersion(c, *version))
	}
	c.RunE = s.writing(func(ctx context.Context, _ *cobra.Command, registry *schemas.Registry, subjects []string) (result, error) {
		var report changeReport
		for _, subject := range subjects {
			outcome := "deleted"
			if *version != 0 {
				outcome = fmt.Sprintf("version %d deleted", *version)
			}
			report.add(subject, outcome, registry.Delete(ctx, subject, *version, *permanent))
		}
		return report.resultAndErrors()
	})
	return c
}

type copiedSchemas schemas.CopyReport

func (c copiedSchemas) table(t *table) {
	t.row(fmt.Sprintf("copied %s", english.Plural(c.Versions, "version", "")))
	show := func(kind string, differences []schemas.Difference) {
		for _, d := range differences {
			about := cmp.Or(d.Subject, "the registry")
			if d.Version != 0 {
				about += fmt.Sprint(", version ", d.Version)
			}
			t.row(fmt.Sprintf("%s: %s: %s", kind, about, d.Detail))
		}
	}
	show("note", c.Notes)
	show("not copied", c.Failures)
}

func (s *schemaCommands) copy() *cobra.Command {
	c := &cobra.Command{Use: "copy", Short: "Copy another registry through its API, with all IDs and versions", Args: none,
		Long: "Copy another registry through its API, with all IDs and versions.\n" +
			"It also copies the compatibility levels and the subjects' modes. It then compares the two\n" +
			"registries, lists the differences, and fails if the target lacks anything. It can be\n" +
			"repeated, and never changes what an ID names. --timeout applies to each request.",
		Example: "  kafka-gateway schemas copy --source https://old:8081 --registry http://127.0.0.1:8081"}
	from := registryFlags{prefix: "source"}
	from.addFlags(c.Flags(), "`URL` of the registry to copy, or builtin for the cluster's topic _schemas")
	c.RunE = s.writing(func(ctx context.Context, _ *cobra.Command, target *schemas.Registry, _ []string) (result, error) {
		if from.URL == "" || from.URL == s.registry.URL {
			return nil, UsageError{errors.New("schemas copy needs the URL of another registry in --source")}
		}
		source, closeSource, err := from.open(ctx, s.options)
		if err != nil {
			return nil, err
		}
		defer closeSource()
		report, err := schemas.Copy(ctx, source, target, catalog.CopyMargin)
		switch {
		case err != nil:
			return nil, err
		case report.Failures != nil:
			return copiedSchemas(report), errors.New("not everything was copied")
		}
		return copiedSchemas(report), nil
	})
	return c
}

type skippedIDs struct {
	NextID int `json:"next_id"`
}

func (s skippedIDs) table(t *table) {
	t.row(fmt.Sprintf("the next new schema gets the ID %d", s.NextID))
}

func (s *schemaCommands) skipIDs() *cobra.Command {
	c := &cobra.Command{Use: "skip-ids", Short: "Skip schema IDs, so that a restored registry does not assign one twice", Args: none,
		Example: "  kafka-gateway schemas skip-ids --count 10000"}
	count := c.Flags().Int("count", 10*catalog.CopyMargin, "number of IDs to leave out")
	c.RunE = s.writing(func(ctx context.Context, _ *cobra.Command, registry *schemas.Registry, _ []string) (result, error) {
		next, err := registry.SkipIDs(ctx, *count)
		if err != nil {
			return nil, err
		}
		return skippedIDs{next}, nil
	})
	return c
}
