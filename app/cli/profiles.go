package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/iggykafka/gateway/app/internal/profile"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// profiles returns the "profiles" command. Its subcommands connect to no cluster.
func profiles(o *options) *cobra.Command {
	store := profile.StoreOf(o.environ)
	c := family("profiles", "Save connections under names, and choose the current one",
		profilesCreate(o, store), profilesList(o, store), profilesUse(o, store), profilesDelete(o, store))
	c.Long = c.Short + ".\n\n" +
		"A command uses the profile in --profile, or else in KAFKA_GATEWAY_PROFILE, or else the\n" +
		"current one. Flags override its values. A command with --bootstrap or --command-config\n" +
		"uses a profile only with --profile, so that no password goes to another host."
	c.Example = "  kafka-gateway profiles create prod -b kafka:9093 --tls --user admin --password-file pw\n" +
		"  kafka-gateway topics list --profile prod\n" +
		"  kafka-gateway profiles use prod"
	c.PersistentFlags().BoolVar(&o.json, "json", false, "print JSON")
	return c
}

// runLocally returns a RunE that prints the result of work, as runWithAdmin does for an action.
func (o *options) runLocally(work func(c *cobra.Command, args []string) (result, error)) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		output, err := work(c, args)
		if output != nil {
			err = errors.Join(o.print(c.OutOrStdout(), output), err)
		}
		return escaped(err)
	}
}

// changeProfiles applies a change to each of the named profiles, and reports the outcomes.
func changeProfiles(names []string, outcome string, apply func(name string) error) (result, error) {
	var report changeReport
	for _, name := range names {
		report.add(name, outcome, apply(name))
	}
	return report.resultAndErrors()
}

func profilesCreate(o *options, store profile.Store) *cobra.Command {
	var registry registryFlags
	c := &cobra.Command{Use: "create PROFILE", Short: "Save the connection flags as a profile", Args: requireOneName("profile"),
		Long:    "Save the connection flags as a profile. It holds the paths of their files, and no secret.",
		Example: "  kafka-gateway profiles create prod -b kafka:9093 --tls --user admin --password-file pw",
		RunE: o.runLocally(func(c *cobra.Command, args []string) (result, error) {
			p, err := o.newProfile(c)
			if err = cmp.Or(err, registry.check()); err != nil {
				return nil, UsageError{err}
			}
			return changeProfiles(args, "created", func(name string) error { return store.Create(name, p) })
		})}
	c.Flags().StringSliceVarP(&o.bootstrap, "bootstrap", "b", nil, "broker addresses (default: bootstrap.servers in --command-config)")
	o.connection.AddFlags(c.Flags())
	registry.addFlags(c.Flags(), "`URL` of the schema registry for produce, consume and schemas, or builtin")
	return c
}

// newProfile checks the connection flags of c, and returns them with absolute paths.
func (o *options) newProfile(c *cobra.Command) (profile.Profile, error) {
	p := profile.Profile{}
	for _, name := range profile.Flags {
		flag := c.Flags().Lookup(name)
		value := flag.Value.String()
		if !flag.Changed || value == "" {
			continue
		}
		if slices.Contains(profile.Files, name) {
			var err error
			if value, err = o.lastingPath(value); err != nil {
				return nil, fmt.Errorf("--%s: %w", name, err)
			}
		}
		p[name] = value
	}
	settings, err := o.connection.resolve()
	if err != nil {
		return nil, err
	}
	addresses := o.bootstrap
	if addresses == nil {
		addresses = settings.properties.brokers()
	}
	if _, err := seedAddresses(addresses, settings.tls != nil); err != nil {
		return nil, fmt.Errorf("--bootstrap: %w", err)
	}
	p[profile.Address] = strings.Join(addresses, ",")
	return p, nil
}

// lastingPath returns a path at which later commands find a file, from any directory.
func (o *options) lastingPath(name string) (string, error) {
	path, err := config.ExpandPath(name, o.environ)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(path); path == "/dev/stdin" || err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file, which a profile needs to read it again", name)
	}
	return filepath.Abs(path)
}

type profileRow struct {
	Name    string          `json:"name"`
	Current bool            `json:"current"`
	Flags   profile.Profile `json:"flags"`
}

type profileRows []profileRow

func (rows profileRows) table(t *table) {
	t.row("PROFILE", "CURRENT", "BOOTSTRAP", "FLAGS")
	for _, r := range rows {
		var flags []string
		for _, name := range profile.Flags {
			if value, ok := r.Flags[name]; ok && name != profile.Address {
				flags = append(flags, "--"+name+"="+value)
			}
		}
		t.row(r.Name, map[bool]string{true: "yes"}[r.Current], r.Flags[profile.Address], strings.Join(flags, " "))
	}
}

func profilesList(o *options, store profile.Store) *cobra.Command {
	return &cobra.Command{Use: "list", Short: "List the profiles", Args: none,
		Example: "  kafka-gateway profiles list",
		RunE: o.runLocally(func(*cobra.Command, []string) (result, error) {
			names, listErr := store.Names()
			current, err := store.Current()
			rows, failures := profileRows{}, errors.Join(listErr, err)
			for _, name := range names {
				p, err := store.Get(name)
				failures = errors.Join(failures, err)
				if err == nil {
					rows = append(rows, profileRow{name, name == current, p})
				}
			}
			return rows, failures
		})}
}

func profilesUse(o *options, store profile.Store) *cobra.Command {
	c := &cobra.Command{Use: "use PROFILE", Short: "Make a profile the current one",
		Example: "  kafka-gateway profiles use prod\n  kafka-gateway profiles use --none"}
	useNone := c.Flags().Bool("none", false, "leave no profile current")
	c.Args = func(c *cobra.Command, args []string) error {
		if *useNone {
			return none(c, args)
		}
		return requireOneName("profile")(c, args)
	}
	c.RunE = o.runLocally(func(_ *cobra.Command, args []string) (result, error) {
		if *useNone {
			return changeProfiles([]string{"no profile"}, "is current", func(string) error { return store.UseNone() })
		}
		return changeProfiles(args, "is current", store.Use)
	})
	return c
}

func profilesDelete(o *options, store profile.Store) *cobra.Command {
	return &cobra.Command{Use: "delete PROFILE...", Short: "Delete profiles, but not the files that they name", Args: requireNames("profile"),
		Example: "  kafka-gateway profiles delete staging",
		RunE: o.runLocally(func(_ *cobra.Command, args []string) (result, error) {
			return changeProfiles(args, "deleted", store.Delete)
		})}
}

// addProfiles adds a flag that names a profile for each side, and makes c use them. The only side of
// a command with one cluster is "".
func (o *options) addProfiles(c *cobra.Command, flags *pflag.FlagSet, sides ...string) {
	for _, side := range sides {
		profile.Selector{Environ: o.environ, Side: side}.AddFlag(c, flags)
	}
	o.useProfiles(c, sides)
}

// readOnly lists the subcommands that change nothing. All others print which profile they use before they run,
// except consume without --group, which commits nothing.
var readOnly = []string{"list", "get", "check", "describe", "configs", "health", "plan", "status", "verify", "translate", "save"}

// useProfiles makes c and its subcommands apply a profile before they run, to each of the sides. A
// command that changes nothing names the profiles only if it fails.
func (o *options) useProfiles(c *cobra.Command, sides []string) {
	for _, sub := range c.Commands() {
		o.useProfiles(sub, sides)
	}
	run := c.RunE
	if run == nil {
		return
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		var notes string
		for _, side := range sides {
			note, err := profile.Selector{Environ: o.environ, Side: side}.Apply(c.Flags())
			if err != nil {
				return escaped(UsageError{err})
			}
			notes += note
		}
		consumesWithoutCommits := c.Name() == "consume" && !c.Flags().Changed("group")
		changesNothing := slices.Contains(readOnly, c.Name()) || consumesWithoutCommits
		if !changesNothing {
			fmt.Fprint(c.ErrOrStderr(), notes)
			return run(c, args)
		}
		err := run(c, args)
		if err != nil {
			fmt.Fprint(c.ErrOrStderr(), notes)
		}
		return err
	}
}
