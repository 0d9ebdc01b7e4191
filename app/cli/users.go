package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
)

// users returns the "users" command, which only holds subcommands.
func users(o *options) *cobra.Command {
	return family("users", "List, create, update and delete SCRAM users", usersList(o), usersCreate(o), usersUpdate(o), usersDelete(o))
}

// credentialRow is one SCRAM credential of a user.
type credentialRow struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

type credentialRows []credentialRow

func (rows credentialRows) table(t *table) {
	t.row("USER", "MECHANISM", "ITERATIONS")
	for _, r := range rows {
		t.row(r.User, r.Mechanism, r.Iterations)
	}
}

func usersList(o *options) *cobra.Command {
	return &cobra.Command{Use: "list", Short: "List users and their SCRAM mechanisms", Args: none,
		Example: "  kafka-gateway users list",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
			found, err := admin.DescribeUserSCRAMs(ctx)
			if err != nil {
				return nil, err
			}
			rows := credentialRows{}
			for _, user := range found.Sorted() {
				for _, c := range user.CredInfos {
					rows = append(rows, credentialRow{user.User, c.Mechanism.String(), c.Iterations})
				}
			}
			return rows, found.Error()
		})}
}

var (
	errNoSuchUser = errors.New("the user does not exist")
	errUserExists = errors.New("the user already exists; users update changes the password")
)

// credentialsOf returns a user's credentials, or errNoSuchUser.
func credentialsOf(ctx context.Context, admin adminClient, user string) ([]kadm.CredInfo, error) {
	found, err := admin.DescribeUserSCRAMs(ctx, user)
	switch u := found[user]; {
	case err != nil:
		return nil, err
	case errors.Is(u.Err, kerr.ResourceNotFound), u.Err == nil && len(u.CredInfos) == 0:
		return nil, errNoSuchUser
	default:
		return u.CredInfos, withMessage(u.Err, u.ErrMessage)
	}
}

// alterCredential removes or sets one credential of a user. Each credential needs its own request,
// because AlterUserScramCredentials rejects a request that names a user twice.
func alterCredential(ctx context.Context, admin adminClient, user string, remove []kadm.DeleteSCRAM, set []kadm.UpsertSCRAM) error {
	altered, err := admin.AlterUserSCRAMs(ctx, remove, set)
	if err != nil {
		return err
	}
	return withMessage(altered[user].Err, altered[user].ErrMessage)
}

// passwordCommand sets up c to read a password and store it for the user in its argument. choose
// returns the mechanisms and iteration counts of the credentials to write. verb, such as "created",
// is shown on success.
func passwordCommand(o *options, c *cobra.Command, verb string, choose func(context.Context, adminClient, string) ([]kadm.CredInfo, error)) *cobra.Command {
	var password string
	c.Args = requireOneName("user")
	c.Long = c.Short + ".\nThe password is read from the terminal, or from the first line of standard input."
	storePassword := o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		user := args[0]
		var report changeReport
		credentials, err := choose(ctx, admin, user)
		if err != nil {
			report.add(user, verb, err)
			return report.resultAndErrors()
		}
		for _, c := range credentials {
			set := kadm.UpsertSCRAM{User: user, Mechanism: c.Mechanism, Iterations: c.Iterations, Password: password}
			report.add(user+"/"+c.Mechanism.String(), verb, alterCredential(ctx, admin, user, nil, []kadm.UpsertSCRAM{set}))
		}
		return report.resultAndErrors()
	})
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if password, err = terminal.ReadPassword(c.Context(), c.InOrStdin(), c.ErrOrStderr()); err != nil {
			return err
		}
		return storePassword(c, args)
	}
	return c
}

func usersCreate(o *options) *cobra.Command {
	var (
		onlyMechanism string
		iterations    int32
	)
	c := passwordCommand(o, &cobra.Command{Use: "create USER", Short: "Create a user",
		Example: "  kafka-gateway users create alice\n  kafka-gateway users create billing --scram SCRAM-SHA-512 < billing.password"}, "created",
		func(ctx context.Context, admin adminClient, user string) ([]kadm.CredInfo, error) {
			switch _, err := credentialsOf(ctx, admin, user); {
			case err == nil:
				return nil, errUserExists
			case !errors.Is(err, errNoSuchUser):
				return nil, err
			}
			both := []kadm.CredInfo{{Mechanism: kadm.ScramSha256, Iterations: iterations}, {Mechanism: kadm.ScramSha512, Iterations: iterations}}
			return slices.DeleteFunc(both, func(c kadm.CredInfo) bool { return onlyMechanism != "" && c.Mechanism.String() != onlyMechanism }), nil
		})
	c.Flags().Var(command.Enum(&onlyMechanism, mechanismSHA256, mechanismSHA512), "scram", "the new user's mechanism: SCRAM-SHA-256 or SCRAM-SHA-512 (default: both)")
	c.Flags().Int32Var(&iterations, "iterations", 4096, "number of hash iterations, 4096 to 16384")
	return c
}

func usersUpdate(o *options) *cobra.Command {
	return passwordCommand(o, &cobra.Command{Use: "update USER", Short: "Change a user's password",
		Example: "  kafka-gateway users update alice < new.password"}, "updated", credentialsOf)
}

func usersDelete(o *options) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{Use: "delete USER...", Short: "Delete users; their ACLs and quotas remain", Args: requireNames("user"),
		Example: "  kafka-gateway users delete alice --if-exists",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
			var report changeReport
			for _, user := range args {
				credentials, err := credentialsOf(ctx, admin, user)
				if dryRun {
					report.add(user, "would be deleted", err)
					continue
				}
				for _, c := range credentials {
					if err == nil {
						err = alterCredential(ctx, admin, user, []kadm.DeleteSCRAM{{User: user, Mechanism: c.Mechanism}}, nil)
					}
				}
				report.add(user, "deleted", err)
			}
			return report.resultAndErrors()
		})}
	addDryRun(c, &dryRun)
	return c
}
