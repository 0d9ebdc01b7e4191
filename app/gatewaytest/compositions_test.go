package gatewaytest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	adminlistener "github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/admin/health"
	"github.com/iggykafka/gateway/admin/metrics"
	"github.com/iggykafka/gateway/admin/profiles"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/chosen"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/tracing"
	"github.com/iggykafka/gateway/handlers/listgroups"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/plugin/jsonschema"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
	"github.com/iggykafka/gateway/security/acls"
	"github.com/iggykafka/gateway/security/audit"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/iggypermissions"
	"github.com/iggykafka/gateway/security/iggyusers"
	"github.com/iggykafka/gateway/security/oauthbearer"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/ssl"
	"github.com/iggykafka/gateway/security/users"
)

// composition is one way to put a gateway together.
type composition struct {
	// source is the comment or page that describes it.
	source, name string
	options      with
	// start runs the options. If it is nil, they go to gatewaytest.Run.
	start func(*testing.T, []fx.Option) *composed
	// checks must pass on the running gateway, in order.
	checks []check
	// refusal is set instead of checks if the source says that these parts do not fit. It is part of the error.
	refusal string
}

type with = []fx.Option

// Every composition that a public comment, a README or the manual describes has a row here. When you
// describe a new one, add its row.
func TestDocumentedCompositions(t *testing.T) {
	t.Parallel()
	list := gatewaytest.Plugins
	withCoordinator := func(modules ...fx.Option) fx.Option {
		return list(gateway.Admin(), gateway.Core(), gateway.Handlers(), fx.Options(modules...), gateway.Backend(), gateway.Registry())
	}
	withBackend := func(module fx.Option) fx.Option {
		return list(gateway.Admin(), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), module, gateway.Registry())
	}
	withAdmin := func(modules ...fx.Option) fx.Option {
		return list(fx.Options(modules...), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), gateway.Backend())
	}
	// gateway.Core() includes gateway.Security(), so a program that chooses among those modules does without Core.
	withSecurity := func(modules ...fx.Option) fx.Option {
		core := fx.Options(server.Module, dispatch.Module, telemetry.Module)
		return list(core, fx.Options(modules...), gateway.Handlers(), gateway.Coordinator(), gateway.Backend())
	}
	onIggy := func() fx.Option { return gatewaytest.Iggy(iggytest.StandIn(t).Address(), "orders") }
	secretFile := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secretFile, []byte(peertest.Secret), 0o600))
	scaleOut := gatewaytest.Config(func(c *app.Config) {
		c.ScaleOut.Enabled = true
		c.ScaleOut.SecretFile = secretFile
		c.ScaleOut.Listen = "127.0.0.1:0"
	})
	var registryURL string
	var (
		pprof    = gatewaytest.Config(func(c *app.Config) { c.Admin.Pprof = true })
		selected = func(name string) fx.Option {
			return gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = name })
		}
		ownLedger    = fx.Supply(fx.Annotate(new(coordinatortest.Ledger), fx.As(new(coordinator.Ledger))))
		candidates   = fx.Options(chosen.Module, memory.Candidate, durable.Candidate)
		renameGroups = plugin.New("rename", plugin.CoordinatorDecorator(renamingCoordinator))
		refuseTopics = plugin.New("refuse", plugin.BackendDecorator(refusingBackend))
	)

	for _, c := range []composition{
		// The whole gateway.
		{
			source: "package gateway", name: "Plugins",
			options: with{list(gateway.Plugins())},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "plugin.New", name: "the parts of Plugins",
			options: with{withCoordinator(gateway.Coordinator()), jsonschema.Module, schemaregistry.Module},
			checks:  checks(consumes, servesPage("/readyz")),
		},
		{
			source: "app.Options", name: "fx.New",
			options: with{gateway.Plugins()},
			start:   startWithFx,
			checks:  checks(consumes),
		},
		{
			source: "docs/plugins.md", name: "app.Serve",
			options: with{gateway.Plugins(), renameGroups},
			start:   startWithServe,
			checks:  checks(consumes, listsGroups("readers (decorated)")),
		},
		{
			source: "gateway.Registry", name: "after Core and Backend",
			options: with{withCoordinator(gateway.Coordinator()), gatewaytest.Registry(&registryURL)},
			checks:  checks(servesSubjects(&registryURL)),
		},
		{
			source: "package gatewaytest", name: "Iggy",
			options: with{onIggy()},
			checks:  checks(consumes),
		},
		{
			source: "docs/tasks/test.md", name: "Dev",
			options: with{gatewaytest.Dev()},
			checks:  checks(consumes, keepsMembers),
		},

		// Handlers and the other parts of a plugin.
		{
			source: "package gateway", name: "Without",
			options: with{list(gateway.Plugins(gateway.Without(kmsg.DeleteTopics)))},
			checks:  checks(consumes, lacksAPI(kmsg.DeleteTopics)),
		},
		{
			source: "package gateway", name: "a module with an Out",
			options: with{fx.Provide(addTokens)},
			checks:  checks(servesTokens),
		},
		{
			source: "core/handler/README.md", name: "a plugin with an Out",
			options: with{plugin.New("tokens", addTokens())},
			checks:  checks(servesTokens),
		},
		{
			source: "README.md", name: "a Replacement",
			options: with{plugin.New("mine", replaceListGroups)},
			checks:  checks(consumes, listsGroups("replaced")),
		},
		{
			source: "core/handler/README.md", name: "a handler's Module after Without",
			options: with{list(gateway.Plugins(gateway.Without(kmsg.ListGroups)), listgroups.Module)},
			checks:  checks(consumes, listsGroups("readers")),
		},
		{
			source: "core/handler/README.md", name: "Replace",
			options: with{plugin.New("mine", handler.Replace(kmsg.ListGroups, ownListGroups))},
			checks:  checks(listsGroups("replaced")),
		},
		{
			source: "plugin.Capability", name: "an Out after Without",
			options: with{list(gateway.Plugins(gateway.Without(kmsg.ListGroups))), plugin.New("mine", handler.Out{Handler: ownListGroups(nil)})},
			checks:  checks(listsGroups("replaced")),
		},
		{
			source: "package plugin", name: "middleware and a filter",
			options: with{plugin.New("mine", addGroup), plugin.New("reject", rejectRecords)},
			checks:  checks(listsGroups("added"), produceFails(kerr.InvalidRecord)),
		},
		{
			source: "package pluginconfig", name: "Section and Override",
			options: with{configuredListGroups, pluginconfig.Override(func(s *listSettings) { s.Group = "configured" })},
			checks:  checks(listsGroups("configured")),
		},
		{
			source: "plugin.New", name: "an admin page",
			options: with{plugin.New("page", helloPage)},
			checks:  checks(servesPage("/hello")),
		},

		// Group coordinators in a program.
		{
			source: "gateway.Coordinator", name: "memory.Module",
			options: with{withCoordinator(memory.Module)},
			checks:  checks(consumes, forgetsMembers),
		},
		{
			source: "durable.Module", name: "with Ledger",
			options: with{withCoordinator(durable.Module, gateway.Ledger())},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "durable.Module", name: "with a ledger of its own",
			options: with{withCoordinator(durable.Module, ownLedger)},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "durable.Module", name: "without a ledger",
			options: with{withCoordinator(durable.Module)},
			refusal: "missing type: coordinator.Ledger; add gateway.Ledger()",
		},
		{
			source: "gateway.Ledger", name: "beside Coordinator",
			options: with{gateway.Ledger()},
			refusal: "a gateway has one ledger",
		},
		{
			source: "package coordinator/chosen", name: "memory",
			options: with{withCoordinator(candidates, gateway.Ledger()), selected("memory")},
			checks:  checks(consumes, forgetsMembers),
		},
		{
			source: "package coordinator/chosen", name: "durable",
			options: with{withCoordinator(candidates, gateway.Ledger()), selected("durable")},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "coordinator/README.md", name: "a candidate",
			options: with{plugin.New("mine", ownCandidate), selected("mine")},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "coordinator/README.md", name: "in the place of Coordinator",
			options: with{withCoordinator(plugin.New("mine", ownCoordinator), gateway.Ledger())},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "docs/plugins.md", name: "a coordinator decorator",
			options: with{renameGroups},
			checks:  checks(consumes, listsGroups("readers (decorated)"), assignsWith("uniform")),
		},
		{
			source: "plugin.New", name: "a decorated candidate",
			options: with{plugin.New("mine", ownCandidate), selected("mine"), renameGroups},
			checks:  checks(consumes, listsGroups("readers (decorated)")),
		},
		{
			source: "gateway.Coordinator", name: "a decorated memory.Module",
			options: with{withCoordinator(memory.Module), renameGroups},
			refusal: "requires gateway.Coordinator()",
		},
		{
			source: "package assignor", name: "Provide",
			options: with{assignor.Provide(ownAssignor{}), gatewaytest.Config(func(c *app.Config) { c.Groups.ConsumerAssignor = "mine" })},
			checks:  checks(assignsWith("mine")),
		},

		// Coordinators in a test.
		{
			source: "README.md", name: "OverMemory",
			options: with{gatewaytest.Coordinator(coordinatortest.OverMemory())},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "coordinatortest.Fake", name: "a Fake",
			options: with{gatewaytest.Coordinator(fakeWithGroup())},
			checks:  checks(listsGroups("scripted")),
		},
		{
			source: "gatewaytest.Coordinator", name: "memory.New",
			options: with{gatewaytest.Coordinator(memory.New(withoutDelay()))},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "gatewaytest.Coordinator", name: "durable.New",
			options: with{gatewaytest.Coordinator(startDurable(t))},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "gatewaytest.Coordinator", name: "durable by name",
			options: with{selected("durable")},
			checks:  checks(consumes, keepsMembers),
		},
		{
			source: "gatewaytest.Coordinator", name: "in a list",
			options: with{withCoordinator(durable.Module, gateway.Ledger()), gatewaytest.Coordinator(fakeWithGroup())},
			checks:  checks(listsGroups("scripted")),
		},
		{
			source: "gatewaytest.Coordinator", name: "decorated",
			options: with{gatewaytest.Coordinator(fakeWithGroup()), renameGroups, fx.Decorate(renamingCoordinator)},
			checks:  checks(listsGroups("scripted (decorated) (decorated)")),
		},
		{
			source: "coordinatortest.Module", name: "in a list",
			options: with{list(gateway.Core(), gateway.Handlers(), coordinatortest.Module(fakeWithGroup()), gateway.Backend())},
			checks:  checks(listsGroups("scripted")),
		},
		{
			source: "coordinatortest.Module", name: "in Start",
			options: with{coordinatortest.Module(fakeWithGroup())},
			refusal: "use gatewaytest.Coordinator in a test",
		},
		{
			source: "package transaction", name: "fx.Decorate",
			options: with{fx.Decorate(ownTransactions)},
			checks:  checks(issuesProducerID(42)),
		},
		{
			source: "package transaction", name: "gatewaytest.Transactions",
			options: with{gatewaytest.Transactions(fixedProducer{})},
			checks:  checks(issuesProducerID(42)),
		},

		// Backends.
		{
			source: "gateway.Backend", name: "embedded.MemoryModule",
			options: with{withBackend(embedded.MemoryModule)},
			checks:  checks(consumes, servesPage("/readyz")),
		},
		{
			source: "gateway.Backend", name: "embedded.Module",
			options: with{withBackend(embedded.Module), storage("embedded", t.TempDir())},
			checks:  checks(consumes, servesPage("/readyz")),
		},
		{
			source: "gateway.Backend", name: "iggy.Module",
			options: with{withBackend(iggy.Module), onIggy()},
			checks:  checks(consumes, servesPage("/readyz")),
		},
		{
			source: "docs/plugins.md", name: "a backend candidate",
			options: with{plugin.New("scratch", scratchBackend), storage("scratch", t.TempDir())},
			checks:  checks(consumes),
		},
		{
			source: "docs/plugins.md", name: "a backend decorator",
			options: with{refuseTopics},
			checks:  checks(refusesTopics),
		},
		{
			source: "plugin.New", name: "a decorated embedded.MemoryModule",
			options: with{withBackend(embedded.MemoryModule), refuseTopics},
			refusal: "requires gateway.Backend()",
		},
		{
			source: "plugin.New", name: "scale-out with iggy.Module",
			options: with{withBackend(iggy.Module), onIggy(), scaleOut},
			checks:  checks(consumes),
		},
		{
			source: "plugin.New", name: "scale-out with durable.Module",
			options: with{withCoordinator(durable.Module, gateway.Ledger()), onIggy(), scaleOut},
			checks:  checks(consumes),
		},

		// The modules of gateway.Admin(), one at a time.
		{
			source: "package metrics", name: "Module",
			options: with{withAdmin(adminlistener.Module, metrics.Module)},
			checks:  checks(servesPage("/metrics")),
		},
		{
			source: "package health", name: "Module",
			options: with{withAdmin(adminlistener.Module, health.Module)},
			checks:  checks(servesPage("/readyz")),
		},
		{
			source: "package profiles", name: "Module",
			options: with{withAdmin(adminlistener.Module, profiles.Module), pprof},
			checks:  checks(servesPage("/debug/pprof/")),
		},
		{
			source: "package console", name: "Module",
			options: with{withAdmin(adminlistener.Module, console.Module)},
			checks:  checks(servesPage(console.Root)),
		},
		{
			source: "package tracing", name: "Module",
			options: with{withAdmin(tracing.Module)},
			checks:  checks(consumes),
		},

		// The modules of gateway.Security(), and a plugin's own.
		{
			source: "gateway.Security", name: "without Core",
			options: with{withSecurity(gateway.Security())},
			checks:  checks(consumes),
		},
		{
			source: "gateway.Security", name: "beside Core",
			options: with{gateway.Security()},
			refusal: "already provided",
		},
		{
			source: "package authorizer", name: "acls.Candidate",
			options: with{withSecurity(authorizer.Module, acls.Candidate), authorizedBy("acls")},
			checks:  checks(produceFails(kerr.TopicAuthorizationFailed)),
		},
		{
			source: "package iggypermissions", name: "Candidate",
			options: with{withSecurity(authorizer.Module, iggypermissions.Candidate), onIggy(), authorizedBy("iggy")},
			checks:  checks(produceFails(kerr.TopicAuthorizationFailed)),
		},
		{
			source: "package scram", name: "Module",
			options: with{withSecurity(sasl.Module, users.Module, scram.Module), saslListener("SCRAM-SHA-512")},
			checks:  checks(offersMechanism("SCRAM-SHA-512")),
		},
		{
			source: "package iggyusers", name: "Candidate",
			options: with{withSecurity(sasl.Module, plain.Module, iggyusers.Candidate), onIggy(), saslListener("PLAIN"), passwordsFrom(iggyusers.Name)},
			checks:  checks(acceptsPassword(iggytest.Username, iggytest.Password)),
		},
		{
			source: "package oauthbearer", name: "Module",
			options: with{withSecurity(sasl.Module, oauthbearer.Module)},
			checks:  checks(consumes),
		},
		{
			source: "package ssl", name: "Module",
			options: with{withSecurity(ssl.Module)},
			checks:  checks(consumes),
		},
		{
			source: "package audit", name: "Module",
			options: with{withSecurity(audit.Module)},
			checks:  checks(consumes),
		},
		{
			source: "docs/plugins.md", name: "an authorizer",
			options: with{plugin.New("mine", ownAuthorizer), authorizedBy("mine")},
			checks:  checks(produceFails(kerr.TopicAuthorizationFailed)),
		},
		{
			source: "gatewaytest.Authorizer", name: "an authorizer",
			options: with{gatewaytest.Authorizer(denyAll{})},
			checks:  checks(produceFails(kerr.TopicAuthorizationFailed)),
		},
		{
			source: "docs/plugins.md", name: "a SASL mechanism",
			options: with{plugin.New("mine", ownMechanism), saslListener("MINE")},
			checks:  checks(offersMechanism("MINE")),
		},
		{
			source: "docs/plugins.md", name: "a password source",
			options: with{plugin.New("mine", ownPasswords), saslListener("PLAIN"), passwordsFrom("mine")},
			checks:  checks(acceptsPassword("alice", "alice")),
		},
		{
			source: "docs/plugins.md", name: "a quota manager",
			options: with{plugin.New("mine", ownQuotas), gatewaytest.Config(func(c *app.Config) { c.Quotas.Keeper = "mine" })},
			checks:  checks(throttles),
		},
		{
			source: "plugin.New", name: "a store of SCRAM credentials",
			options: with{plugin.New("mine", ownUsers)},
			checks:  checks(listsUser("alice")),
		},
	} {
		t.Run(c.source+": "+c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t)
		})
	}
}

func (c composition) run(t *testing.T) {
	if c.refusal != "" {
		f := &failing{TB: t}
		require.PanicsWithValue(t, f, func() { gatewaytest.Start(f, c.options...) })
		require.Contains(t, f.fatal, c.refusal)
		return
	}
	require.NotEmpty(t, c.checks)
	start := c.start
	if start == nil {
		start = startWithGatewaytest
	}
	gw := start(t, c.options)
	for _, check := range c.checks {
		check(t, gw)
	}
}
