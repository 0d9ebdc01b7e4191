package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/app/internal/profile"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// account runs commands as a user with an empty home directory.
type account struct {
	t    *testing.T
	home string
}

func newAccount(t *testing.T) account { return account{t, t.TempDir()} }

func (a account) file(name string) string {
	return filepath.Join(a.home, ".config", "kafka-gateway", "profiles", name)
}

// try runs a command line, which may begin with variables.
func (a account) try(line string) (out, notes string, err error) {
	args, environ := strings.Fields(line), []string{"HOME=" + a.home}
	for strings.Contains(args[0], "=") {
		args, environ = args[1:], append(environ, args[0])
	}
	var stdout, stderr strings.Builder
	err = cli.RunWithInput(a.t.Context(), args, environ, strings.NewReader("secret\n"), &stdout, &stderr)
	return stdout.String(), stderr.String(), err
}

func (a account) run(line string) (out, notes string) {
	a.t.Helper()
	out, notes, err := a.try(line)
	require.NoError(a.t, err, line)
	return out, notes
}

func (a account) fails(line, want string) {
	a.t.Helper()
	_, _, err := a.try(line)
	require.ErrorContains(a.t, err, want, line)
}

func TestProfilesAreCreatedListedUsedAndDeleted(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	out, _ := a.run("profiles list --json")
	require.Equal(t, "[]\n", out)
	a.run("profiles use --none")
	require.NoDirExists(t, a.file(""))

	secret := guarded{folder: a.home}.write(t, "password", "hunter2")
	here, err := os.Getwd()
	require.NoError(t, err)
	relative, err := filepath.Rel(here, secret)
	require.NoError(t, err)
	a.run("profiles create prod -b one:9093,two:9093 --tls --user admin --password-file " + relative)
	a.run("profile create dev --command-config " + guarded{folder: a.home}.write(t, "p", "bootstrap.servers=dev:9092"))
	a.run("profiles use prod")
	stored, err := os.ReadFile(a.file("prod.yaml"))
	require.NoError(t, err)
	require.Equal(t, "bootstrap: one:9093,two:9093\npassword-file: "+secret+"\ntls: \"true\"\nuser: admin\n", string(stored))
	info, err := os.Stat(a.file("prod.yaml"))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	out, _ = a.run("profiles list")
	require.Equal(t, `PROFILE  CURRENT  BOOTSTRAP          FLAGS
dev      -        dev:9092           --command-config=~/p
prod     yes      one:9093,two:9093  --tls=true --user=admin --password-file=~/password
`, strings.ReplaceAll(out, a.home, "~"))
	out, _ = a.run("XDG_CONFIG_HOME=" + t.TempDir() + " profiles list --json")
	require.Equal(t, "[]\n", out)
	for _, line := range []string{"profiles use p", "topics list --profile p", "migrate run --to-profile p"} {
		out, _ = a.run("__completeNoDesc " + line)
		require.Equal(t, "prod\n:4\n", out, line)
	}

	a.run("profiles delete prod")
	a.run("profiles create prod -b three:9092")
	out, _ = a.run("profiles list --json")
	require.NotContains(t, out, `"current": true`, "a new profile does not inherit the state of a deleted one")
	require.FileExists(t, secret)
}

func TestWrongProfiles(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.run("profiles create prod -b " + porttest.Address(t))
	for line, want := range map[string]string{
		"profiles create prod -b a:1":                                   "prod: the profile exists",
		"profiles create ../x -b a:1":                                   `"../x" is not a profile's name`,
		"profiles create x":                                             "--bootstrap: no address is given",
		"profiles create x -b SSL://a:1":                                "does not enable TLS",
		"profiles create x -b a:1 --user u":                             "SASL needs --user and --password-file",
		"profiles create x -b a:1 --token-file /nonexistent":            "cannot be read",
		"profiles create x -b a:1 --token-file /dev/stdin":              "is not a regular file",
		"profiles create x -b a:1 --ca " + a.home:                       "is not a regular file",
		"HOME= profiles create x -b a:1":                                "set HOME or XDG_CONFIG_HOME",
		"profiles use x":                                                "there is no profile x",
		"profiles use prod --none":                                      `takes no "prod"`,
		"profiles delete x":                                             "there is no profile x",
		"topics list --profile x":                                       "--profile: there is no profile x",
		"topics list --profile=":                                        `"" is not a profile's name`,
		"KAFKA_GATEWAY_PROFILE=x topics list":                           "KAFKA_GATEWAY_PROFILE: there is no profile x",
		"KAFKA_GATEWAY_PROFILE=x KAFKA_GATEWAY_BOOTSTRAP=a:1 acls list": "are both set",
	} {
		a.fails(line, want)
	}
	require.NoFileExists(t, a.file("x.yaml"))

	// A damaged or missing current profile never falls back to the default address.
	a.run("profiles use prod")
	for content, want := range map[string]string{
		"hunter2":                           "is not a YAML mapping",
		"bootstrap: a:1\npassword: hunter2": `line 2 has the unknown key "password"`,
		"bootstrap: a:1\nuser: [hunter2]":   "line 2: user takes one value",
		"bootstrap: a:1\nca: {hunter2: a}":  "line 2: ca takes one value",
		"bootstrap: a:1\n\tuser: hunter2":   "line 2: is indented with a tab",
		"bootstrap: a:1\ntls: hunter2":      "line 2: the value of tls is invalid",
		"":                                  "lacks the key bootstrap",
	} {
		require.NoError(t, os.WriteFile(a.file("prod.yaml"), []byte(content), 0o600))
		_, _, err := a.try("topics list")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
	require.NoError(t, os.Remove(a.file("prod.yaml")))
	a.fails("topics list", "the current profile: there is no profile prod")
}

func TestProfileSelection(t *testing.T) {
	t.Parallel()
	a, secured, open := newAccount(t), startGuarded(t), gatewaytest.Start(t)
	secret, wrong := secured.write(t, "password", password), secured.write(t, "wrong", "guess")
	a.run("profiles create secured -b " + secured.saslSSL + " --ca " + secured.ca + " --user alice --password-file " + secret)
	a.run("profiles create open -b " + open)
	a.run("profiles use secured")
	a.run("topics create on-secured")
	a.run("topics create on-open -b " + open)
	toOpen := secured.write(t, "open.properties", "bootstrap.servers="+open)

	// The open listener supports neither TLS nor SASL, so a command that reaches it has used no
	// setting of the current profile.
	for line, want := range map[string]string{
		"topics list":                                                              "on-secured",
		"topics list --profile open":                                               "on-open",
		"KAFKA_GATEWAY_PROFILE=open topics list":                                   "on-open",
		"KAFKA_GATEWAY_PROFILE=open topics list --profile secured":                 "on-secured",
		"topics list -b " + open:                                                   "on-open",
		"topics list --brokers " + open:                                            "on-open",
		"topics list --command-config " + toOpen:                                   "on-open",
		"KAFKA_GATEWAY_BOOTSTRAP=" + open + " topics list":                         "on-open",
		"KAFKA_GATEWAY_PROFILE=secured topics list -b " + open:                     "on-open",
		"KAFKA_GATEWAY_BOOTSTRAP=" + open + " topics list --profile secured":       "on-secured",
		"topics list --profile open -b " + secured.open:                            "on-secured",
		"topics list --mechanism PLAIN":                                            "on-secured",
		"topics list --profile secured --command-config " + toOpen + " -b " + open: "on-open",
	} {
		out, notes := a.run(line)
		require.Contains(t, out, want, line)
		require.Empty(t, notes, line)
	}
	out, _ := a.run("__completeNoDesc topics describe on")
	require.Equal(t, "on-secured\n:4\n", out)
	a.fails("topics list -b "+secured.saslSSL, "the listener may require TLS")
	a.fails("topics list --password-file "+wrong, "the user name or password is wrong")
	a.fails("topics list --token-file "+wrong, "the listener offers PLAIN")
	a.fails("topics list --tls=false", "the listener may require TLS")

	const note = "kafka-gateway: note: using profile secured (at "
	for line, changes := range map[string]bool{
		"topics create more --json": true, "produce on-secured": true, "consume on-secured -n 1 -g billing": true,
		"consume on-secured -o :end": false, "cluster describe": false,
	} {
		a.run("produce on-secured")
		out, notes := a.run(line)
		require.Equal(t, changes, strings.Contains(notes, note+secured.saslSSL+")\n"), line)
		require.NotContains(t, out, "profile")
	}

	a.fails("migrate plan --from "+open, "needs --from and --to")
	_, notes := a.run("KAFKA_GATEWAY_TO_PROFILE=open migrate run --offsets translated --from-profile secured --topics on-secured --skip-acls --skip-quotas")
	require.Contains(t, notes, "using profile secured (from "+secured.saslSSL+")\nkafka-gateway: note: using profile open (to "+open+")\n")
	out, _ = a.run("consume on-secured -o :end --profile open")
	require.Contains(t, out, "secret")
	a.run("KAFKA_GATEWAY_FROM_PROFILE=open KAFKA_GATEWAY_TO_PROFILE=secured migrate status --from-profile secured --to " + open)
}

// Each command with connection flags, also one that is added later, gets them from a profile.
func TestEveryCommandUsesProfiles(t *testing.T) {
	t.Parallel()
	a, address := newAccount(t), porttest.Address(t)
	a.run("profiles create p -b " + address + " --tls")
	for _, name := range cli.Leaves() {
		root := &cobra.Command{Use: "kafka-gateway"}
		root.SetIn(strings.NewReader(""))
		var notes strings.Builder
		root.SetOut(&notes)
		root.SetErr(&notes)
		cli.AddCommands(root, []string{"HOME=" + a.home})
		c, _, err := root.Find(strings.Fields(name))
		require.NoError(t, err)
		sides := map[string]string{"": "bootstrap"} // the address flag, by prefix
		if c.Flag("bootstrap") == nil {
			sides = map[string]string{"from-": "from", "to-": "to"}
		}
		args := []string{"--timeout=1ms"}
		for prefix := range sides {
			args = append(args, "--"+prefix+"profile=p")
		}
		require.NoError(t, c.ParseFlags(args), name)
		c.SetContext(t.Context())
		err = c.RunE(c, []string{"name"})
		require.Error(t, err, name)
		for prefix, flag := range sides {
			assert.Equal(t, "["+address+"] true", c.Flag(flag).Value.String()+" "+c.Flag(prefix+"tls").Value.String(), name)
		}
		assert.Equal(t, len(sides), strings.Count(notes.String(), "using profile p ("), name)
	}
}

// A new connection flag must be one that a profile can save.
func TestProfilesSaveEveryConnectionFlag(t *testing.T) {
	t.Parallel()
	var flags pflag.FlagSet
	new(cli.Connection).AddFlags(&flags)
	cli.AddRegistryFlags(&flags)
	names := []string{profile.Address}
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	require.ElementsMatch(t, names, profile.Flags)
}
