// Package cli is the part of the command line that talks to a running cluster: records,
// topics, groups, clients, offsets, transactions, ACLs, users, quotas and schemas. Its commands are ordinary
// Kafka clients, so they work against the gateway and against any Kafka broker.
//
// This package is for package app, which adds these commands to every program. It is not for plugins: the commands
// keep working as the manual describes, but any Go name here may change.
//
// Each command prints a table, or one JSON document with --json. If the cluster rejects a request,
// the command returns an error and exits with code 1. The parts of the request that succeeded are
// still printed.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/app/internal/profile"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/escape"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// BootstrapVar is the environment variable with the bootstrap addresses. Flags override it.
const BootstrapVar = profile.AddressVar

// DefaultBootstrap is the address of a gateway with the default configuration.
const DefaultBootstrap = "127.0.0.1:9092"

// A UsageError means that the command line is invalid.
type UsageError struct{ error }

// Run runs a command line, without the program's name. It returns a UsageError if the command line
// is invalid, and otherwise the command's error. Control characters in the error's message are
// escaped.
func Run(ctx context.Context, args, environ []string, out, errs io.Writer) error {
	return run(ctx, args, environ, os.Stdin, out, errs)
}

func run(ctx context.Context, args, environ []string, in io.Reader, out, errs io.Writer) error {
	root := &cobra.Command{Use: command.DefaultProgram, Short: "Manage a Kafka cluster", CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true}}
	root.SetHelpCommand(&cobra.Command{Hidden: true})
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	AddCommands(root, environ)
	r := command.Execute(ctx, root, args)
	if r.Err != nil && !r.Started {
		return UsageError{escape.Error(r.Err)}
	}
	return r.Err
}

// Commands returns the names of this package's top-level commands, sorted.
func Commands() []string {
	var words []string
	for _, c := range commands(&options{}) {
		words = append(words, c.Name())
	}
	slices.Sort(words)
	return words
}

func commands(o *options) []*cobra.Command {
	return []*cobra.Command{clusterCommands(o), topics(o), groups(o), clients(o), offsets(o), transactions(o), produce(o), consume(o), acls(o), users(o), quotas(o), schemasFamily(o), rehearse(o), faultCommands(o), migration(), profiles(o)}
}

// AddCommands adds this package's commands to the root of a tree. It also makes
// --bootstrap-server and --brokers aliases of --bootstrap in the whole tree.
func AddCommands(root *cobra.Command, environ []string) {
	o := &options{program: root.Name(), environ: environ, fromEnv: bootstrapOf(environ)}
	for _, c := range commands(o) {
		root.AddCommand(c)
		for _, leaf := range append(slices.Clip(c.Commands()), c) {
			o.existenceFlags.addTo(leaf)
			o.addCompletion(leaf)
		}
		if singular := strings.TrimSuffix(c.Name(), "s"); singular != c.Name() {
			c.Aliases = append(c.Aliases, singular) // as in Redpanda's rpk, "topic" means "topics"
		}
		switch {
		case c.Name() == "profiles": // it connects to no cluster
		case c.Name() == "faults": // it connects to the admin listener
		case c.Name() == "migrate": // it has its own connection flags, for two clusters
			o.addProfiles(c, c.PersistentFlags(), "from", "to")
		case c.Name() == "offsets":
			// Only the first subcommand, "offsets list", gets the flags. Package app adds "export"
			// and "import", which open the store directly and are not Kafka clients.
			list := c.Commands()[0]
			o.addFlags(list, list.Flags(), "timeout for the whole command")
		case c.HasSubCommands():
			o.addFlags(c, c.PersistentFlags(), "timeout for the whole command")
		default:
			o.addFlags(c, c.PersistentFlags(), "timeout for connecting and for each request")
		}
	}
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "bootstrap-server" || name == "brokers" {
			return "bootstrap"
		}
		return pflag.NormalizedName(name)
	})
}

// addFlags adds the flags that every client command has to flags, which belong to c.
func (o *options) addFlags(c *cobra.Command, flags *pflag.FlagSet, timeoutUsage string) {
	flags.StringSliceVarP(&o.bootstrap, "bootstrap", "b", nil,
		"broker addresses (alias: --bootstrap-server; default: bootstrap.servers in --command-config, "+BootstrapVar+", the profile's, or "+DefaultBootstrap+")")
	flags.BoolVar(&o.json, "json", false, "print JSON")
	flags.DurationVar(&o.timeout, "timeout", 30*time.Second, timeoutUsage)
	o.connection.AddFlags(flags)
	o.addProfiles(c, flags, "")
}

// bootstrapOf returns the addresses in the BootstrapVar environment variable, or nil.
func bootstrapOf(environ []string) []string {
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, BootstrapVar+"="); ok && value != "" {
			return strings.Split(value, ",")
		}
	}
	return nil
}

// addresses returns the bootstrap addresses from the first of these sources that has any: --bootstrap, which a
// profile may have set; the --command-config file p; BootstrapVar; the gateway whose environment the command shares,
// as in docker exec; and the default.
func (o *options) addresses(p clientProperties) []string {
	switch fromFile := p.brokers(); {
	case o.bootstrap != nil:
		return o.bootstrap
	case fromFile != nil:
		if o.runningCommand != nil && o.fromEnv != nil && !slices.Equal(fromFile, o.fromEnv) {
			fmt.Fprintf(o.runningCommand.ErrOrStderr(), "kafka-gateway: warning: using %s from --command-config, not %s\n", Printable(list(fromFile)), BootstrapVar)
		}
		return fromFile
	case o.fromEnv != nil:
		return o.fromEnv
	case o.runningCommand != nil:
		return []string{cmp.Or(container.LocalGateway(o.runningCommand.Context()), DefaultBootstrap)}
	}
	return []string{DefaultBootstrap}
}

// options holds the flags and the state that the commands share.
type options struct {
	program        string         // the binary's name, for hints
	existenceFlags existenceFlags // --if-exists and --if-not-exists
	regex          bool           // --regex: the arguments are patterns
	bootstrap      []string       // nil unless the flag is given
	environ        []string       // the environment, which locates and selects profiles
	fromEnv        []string       // the bootstrap addresses from the environment
	runningCommand *cobra.Command // the command being run; nil during shell completion
	connection     Connection
	attempt        *connectionAttempt // set by the first connection
	json           bool
	timeout        time.Duration
	advertised     advertisedTracker
	wrapConn       func(net.Conn) net.Conn // if set, wraps each connection; it sees unencrypted bytes
}

// action is the body of a command. It sends requests to the cluster and returns the result to
// print. A result that is returned together with an error is printed too.
type action func(ctx context.Context, admin adminClient, args []string) (result, error)

// runWithAdmin returns a RunE that connects, runs the action within --timeout and prints its result.
func (o *options) runWithAdmin(work action) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		o.runningCommand = c
		ctx, cancel := context.WithTimeout(c.Context(), o.timeout)
		defer cancel()
		progress := terminal.StartProgress(c.ErrOrStderr(), "waiting for the cluster")
		output, err := o.runAction(ctx, work, args)
		progress.Stop()
		return o.finish(c, output, err)
	}
}

// finish prints a command's result, which may be nil, and returns its error for the user.
func (o *options) finish(c *cobra.Command, output result, err error) error {
	err = o.explainError(c, err)
	if output != nil {
		err = errors.Join(o.print(c.OutOrStdout(), output), err)
		o.printNotes(c.ErrOrStderr(), output)
	}
	return escaped(err)
}

// runAction connects and runs the action. It retries while the group coordinator is not ready, and
// applies --if-exists and --if-not-exists to the result.
func (o *options) runAction(ctx context.Context, work action, args []string) (result, error) {
	admin, err := o.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	output, err := work(ctx, admin, args)
	for output == nil && coordinatorNotReady(err) && pauseBeforeRetry(ctx) {
		output, err = work(ctx, admin, args)
	}
	return o.existenceFlags.apply(output, err)
}

// connect returns an admin client that is connected to the cluster, or fails after --timeout. opts
// are additional options for the Kafka client.
func (o *options) connect(ctx context.Context, opts ...kgo.Opt) (adminClient, error) {
	if o.timeout <= 0 {
		return adminClient{}, UsageError{errors.New("--timeout must be above 0")}
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	attempt, err := o.prepare(ctx)
	if err != nil {
		return adminClient{}, err
	}
	client, err := attempt.connect(ctx, o.addresses(attempt.properties), o.wrapConn, append(opts, kgo.WithHooks(&o.advertised))...)
	if err != nil {
		return adminClient{}, err
	}
	admin := adminClient{kadm.NewClient(client), client}
	admin.SetTimeoutMillis(int32(min(o.timeout, time.Hour).Milliseconds()))
	return admin, nil
}

// prepare returns the TLS and SASL settings and the --command-config properties. It reads them only
// once, because their files may be pipes.
func (o *options) prepare(ctx context.Context) (_ *connectionAttempt, err error) {
	if o.attempt != nil {
		return o.attempt, nil
	}
	if o.attempt, err = o.connection.newAttempt(ctx); err != nil {
		return nil, err
	}
	// Warn about --command-config properties that are ignored in favor of a flag, such as group.id.
	// Only top-level commands, such as produce and consume, have such flags.
	if o.runningCommand != nil && o.runningCommand.Parent() == o.runningCommand.Root() {
		o.attempt.properties.warnAboutIgnored(o.runningCommand)
	}
	return o.attempt, nil
}

// explainError rewrites an error of the Kafka client as a message for the user. It covers
// interruptions, timeouts, authorization failures and wrong advertised addresses.
func (o *options) explainError(c *cobra.Command, err error) error {
	if err == nil || errors.As(err, new(*Unreachable)) || errors.As(err, new(UsageError)) {
		return err
	}
	switch err = simplifyError(err); {
	case c.Context().Err() == context.Canceled:
		return errInterrupted
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no response within %v (--timeout)", o.timeout)
	case denied(err):
		return o.explainDenial(c, err)
	}
	return o.advertised.explain(err)
}

// escaped returns err with the control characters in its message escaped. A UsageError stays one.
func escaped(err error) error {
	if usage, ok := err.(UsageError); ok {
		return UsageError{escape.Error(usage.error)}
	}
	return escape.Error(err)
}

// coordinatorNotReady reports whether an error is temporary because a broker that has just started
// is still loading its groups or creating its offsets topic.
func coordinatorNotReady(err error) bool {
	return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.CoordinatorLoadInProgress)
}

// pauseBeforeRetry waits before a retry. It returns false if ctx ends first.
func pauseBeforeRetry(ctx context.Context) bool {
	return backoff.Sleep(ctx, 500*time.Millisecond) == nil
}

// errInterrupted means that a signal arrived before the response.
var errInterrupted = errors.New("interrupted")

const (
	// clientID identifies the commands in the cluster's logs and quotas.
	clientID = "kafka-gateway-cli"
	// dialTimeout limits a connection attempt to one address.
	dialTimeout = 5 * time.Second
)

// Connect returns a client as soon as one of the addresses responds. Otherwise it returns an
// [Unreachable] or a UsageError.
func Connect(ctx context.Context, addresses []string, connection Connection) (*kgo.Client, error) {
	return connect(ctx, addresses, connection, nil)
}

// connect is Connect with a wrapper for each connection, which may be nil, and client options.
func connect(ctx context.Context, addresses []string, connection Connection, wrapConn func(net.Conn) net.Conn, opts ...kgo.Opt) (*kgo.Client, error) {
	attempt, err := connection.newAttempt(ctx)
	if err != nil {
		return nil, err
	}
	return attempt.connect(ctx, addresses, wrapConn, opts...)
}

// newClient returns a client that has not connected yet.
func (a *connectionAttempt) newClient(addresses []string, wrapConn func(net.Conn) net.Conn, opts ...kgo.Opt) (*kgo.Client, error) {
	addresses, err := seedAddresses(addresses, a.tls != nil)
	if err != nil {
		return nil, UsageError{fmt.Errorf("--bootstrap: %w", err)}
	}
	client, err := kgo.NewClient(slices.Concat(a.options(wrapConn), []kgo.Opt{
		kgo.SeedBrokers(addresses...), kgo.ClientID(clientID), kgo.RequestRetries(3), kgo.RetryTimeout(5 * time.Second),
		kgo.DialTimeout(dialTimeout), kgo.MetadataMinAge(100 * time.Millisecond), kgo.MaxVersions(versionsWithStreamsGroups()),
	}, opts)...)
	if err != nil {
		return nil, UsageError{err}
	}
	return client, nil
}

// connect returns a client once a broker has responded.
func (a *connectionAttempt) connect(ctx context.Context, addresses []string, wrapConn func(net.Conn) net.Conn, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := a.newClient(addresses, wrapConn, opts...)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(ctx); err != nil {
		addresses, _ = client.OptValue(kgo.SeedBrokers).([]string) // without their schemes
		client.Close()
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil, errInterrupted
		}
		connectErr := unreachable(addresses, err, a)
		if errors.Is(err, kerr.UnsupportedSaslMechanism) {
			connectErr.Advice = mechanismAdvice(a.supportedMechanisms(ctx, addresses))
		}
		return nil, connectErr
	}
	a.shortcut.learn(ctx, client)
	return client, nil
}

// seedAddresses removes the scheme from addresses such as PLAINTEXT://host:9092. It rejects an SSL
// scheme unless encrypted is set, which means that TLS is configured.
func seedAddresses(addresses []string, encrypted bool) (seeds []string, err error) {
	for _, text := range addresses {
		scheme, address, err := parse.Address(text)
		switch {
		case err != nil:
			return nil, err
		case strings.HasSuffix(strings.ToUpper(scheme), "SSL") && !encrypted:
			return nil, fmt.Errorf("%s:// does not enable TLS; add --tls or --ca", scheme)
		case address != "":
			seeds = append(seeds, address)
		}
	}
	if len(seeds) == 0 {
		return nil, errors.New("no address is given")
	}
	return seeds, nil
}
