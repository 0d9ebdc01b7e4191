// Package gateway lists the fx modules that make up the gateway. To find the code
// that serves a Kafka API, look it up in [Handlers].
//
// The standard binary is:
//
//	app.Main(gateway.Plugins())
//
// To add or replace an API, add a module that provides a handler.Out or a
// handler.Replacement:
//
//	app.Main(gateway.Plugins(), myapi.Module)
//
// To remove an API:
//
//	app.Main(gateway.Plugins(gateway.Without(kmsg.DeleteTopics)))
//
// To replace a whole part, such as the group coordinator, list the parts yourself. Here,
// mycoordinator.Module takes the place of [Coordinator]:
//
//	app.Main(gateway.Admin(), gateway.Core(), gateway.Handlers(), mycoordinator.Module, gateway.Backend(), gateway.Registry())
//
// Add [Ledger] if that coordinator saves its groups, as durable.Module does. Add jsonschema.Module and
// schemaregistry.Module to keep the two plugins that validate records.
//
// To write a plugin, begin with [github.com/iggykafka/gateway/plugin], which also lists the other packages
// that are meant for plugins.
package gateway

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/admin/health"
	"github.com/iggykafka/gateway/admin/metrics"
	"github.com/iggykafka/gateway/admin/profiles"
	chosencoordinator "github.com/iggykafka/gateway/coordinator/chosen"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/tracing"
	"github.com/iggykafka/gateway/handlers/addoffsetstotxn"
	"github.com/iggykafka/gateway/handlers/addpartitionstotxn"
	"github.com/iggykafka/gateway/handlers/alterclientquotas"
	"github.com/iggykafka/gateway/handlers/alterconfigs"
	"github.com/iggykafka/gateway/handlers/alterpartitionassignments"
	"github.com/iggykafka/gateway/handlers/alterreplicalogdirs"
	"github.com/iggykafka/gateway/handlers/altersharegroupoffsets"
	"github.com/iggykafka/gateway/handlers/alteruserscramcredentials"
	"github.com/iggykafka/gateway/handlers/apiversions"
	"github.com/iggykafka/gateway/handlers/consumergroupdescribe"
	"github.com/iggykafka/gateway/handlers/consumergroupheartbeat"
	"github.com/iggykafka/gateway/handlers/createacls"
	"github.com/iggykafka/gateway/handlers/createpartitions"
	"github.com/iggykafka/gateway/handlers/createtopics"
	"github.com/iggykafka/gateway/handlers/deleteacls"
	"github.com/iggykafka/gateway/handlers/deletegroups"
	"github.com/iggykafka/gateway/handlers/deleterecords"
	"github.com/iggykafka/gateway/handlers/deletesharegroupoffsets"
	"github.com/iggykafka/gateway/handlers/deletetopics"
	"github.com/iggykafka/gateway/handlers/describeacls"
	"github.com/iggykafka/gateway/handlers/describeclientquotas"
	"github.com/iggykafka/gateway/handlers/describecluster"
	"github.com/iggykafka/gateway/handlers/describeconfigs"
	"github.com/iggykafka/gateway/handlers/describegroups"
	"github.com/iggykafka/gateway/handlers/describelogdirs"
	"github.com/iggykafka/gateway/handlers/describeproducers"
	"github.com/iggykafka/gateway/handlers/describequorum"
	"github.com/iggykafka/gateway/handlers/describesharegroupoffsets"
	"github.com/iggykafka/gateway/handlers/describetopicpartitions"
	"github.com/iggykafka/gateway/handlers/describetransactions"
	"github.com/iggykafka/gateway/handlers/describeuserscramcredentials"
	"github.com/iggykafka/gateway/handlers/electleaders"
	"github.com/iggykafka/gateway/handlers/endtxn"
	"github.com/iggykafka/gateway/handlers/fetch"
	"github.com/iggykafka/gateway/handlers/findcoordinator"
	"github.com/iggykafka/gateway/handlers/gettelemetrysubscriptions"
	"github.com/iggykafka/gateway/handlers/heartbeat"
	"github.com/iggykafka/gateway/handlers/importrecords"
	"github.com/iggykafka/gateway/handlers/incrementalalterconfigs"
	"github.com/iggykafka/gateway/handlers/initproducerid"
	"github.com/iggykafka/gateway/handlers/joingroup"
	"github.com/iggykafka/gateway/handlers/leavegroup"
	"github.com/iggykafka/gateway/handlers/listconfigresources"
	"github.com/iggykafka/gateway/handlers/listgroups"
	"github.com/iggykafka/gateway/handlers/listoffsets"
	"github.com/iggykafka/gateway/handlers/listpartitionreassignments"
	"github.com/iggykafka/gateway/handlers/listtransactions"
	"github.com/iggykafka/gateway/handlers/metadata"
	"github.com/iggykafka/gateway/handlers/offsetcommit"
	"github.com/iggykafka/gateway/handlers/offsetdelete"
	"github.com/iggykafka/gateway/handlers/offsetfetch"
	"github.com/iggykafka/gateway/handlers/offsetforleaderepoch"
	"github.com/iggykafka/gateway/handlers/produce"
	"github.com/iggykafka/gateway/handlers/pushtelemetry"
	"github.com/iggykafka/gateway/handlers/saslauthenticate"
	"github.com/iggykafka/gateway/handlers/saslhandshake"
	"github.com/iggykafka/gateway/handlers/shareacknowledge"
	"github.com/iggykafka/gateway/handlers/sharefetch"
	"github.com/iggykafka/gateway/handlers/sharegroupdescribe"
	"github.com/iggykafka/gateway/handlers/sharegroupheartbeat"
	"github.com/iggykafka/gateway/handlers/streamsgroupdescribe"
	"github.com/iggykafka/gateway/handlers/streamsgroupheartbeat"
	"github.com/iggykafka/gateway/handlers/syncgroup"
	"github.com/iggykafka/gateway/handlers/txnoffsetcommit"
	"github.com/iggykafka/gateway/handlers/unregisterbroker"
	"github.com/iggykafka/gateway/handlers/updatefeatures"
	"github.com/iggykafka/gateway/handlers/writetxnmarkers"
	"github.com/iggykafka/gateway/internal/configs/storedconfigs"
	"github.com/iggykafka/gateway/internal/groups/coordinators"
	"github.com/iggykafka/gateway/internal/groups/offsetsview"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/health/watchdog"
	"github.com/iggykafka/gateway/internal/scaleout/active"
	"github.com/iggykafka/gateway/internal/schemas/registry"
	"github.com/iggykafka/gateway/internal/topics/startuptopics"
	"github.com/iggykafka/gateway/internal/transactions/txnstore"
	"github.com/iggykafka/gateway/plugin/jsonschema"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
	"github.com/iggykafka/gateway/security/acls"
	"github.com/iggykafka/gateway/security/audit"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/iggypermissions"
	"github.com/iggykafka/gateway/security/iggyusers"
	"github.com/iggykafka/gateway/security/oauthbearer"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/quotas"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/ssl"
	"github.com/iggykafka/gateway/security/users"
)

// Plugins returns all modules of the standard gateway.
func Plugins(opts ...Option) fx.Option {
	return fx.Options(Admin(), Core(), Handlers(opts...), Coordinator(), Backend(), Registry(), jsonschema.Module, schemaregistry.Module)
}

// Admin returns the HTTP listener for operators, with metrics, health checks,
// profiles and the console, and adds tracing. List it first, so that health checks
// work while the other modules start and stop.
func Admin() fx.Option {
	return fx.Options(
		admin.Module,
		metrics.Module,
		health.Module,
		profiles.Module,
		console.Module,
		tracing.Module,
	)
}

// Core returns the Kafka listeners, the dispatcher that passes each request to its
// handler, and the services that handlers share: dynamic configs, transactions,
// share partitions and [Security]. It also implements the configuration sections
// scale_out and startup_topics. Transactions work with any group coordinator, and
// with any backend that is transactional; see backend.Complete.
func Core() fx.Option {
	return fx.Options(server.Module, dispatch.Module, telemetry.Module, storedconfigs.Module, coordinators.Module, txnstore.Module, share.Module, active.Module, startuptopics.Module, Security())
}

// Security returns TLS, the SASL mechanisms, authorizers, quotas and the audit log.
// The configuration selects which of them are used, and each is optional.
//
// [Core] includes this, so do not list both. A program that lists only some of these modules takes
// server.Module, dispatch.Module and telemetry.Module in the place of Core, and loses the rest of Core.
func Security() fx.Option {
	return fx.Options(
		authorizer.Module, acls.Candidate, iggypermissions.Candidate,
		quotas.Module, quotas.StoredCandidate,
		ssl.Module, audit.Module,
		users.Module, scram.Module,
		sasl.Module,
		plain.Module, iggyusers.Candidate,
		oauthbearer.Module,
	)
}

// Handlers returns a handler for each Kafka API, listed here by API key.
func Handlers(opts ...Option) fx.Option {
	return choose(opts,
		api{0, produce.Module},
		api{1, fetch.Module},
		api{2, listoffsets.Module},
		api{3, metadata.Module},
		api{8, offsetcommit.Module},
		api{9, offsetfetch.Module},
		api{10, findcoordinator.Module},
		api{11, joingroup.Module},
		api{12, heartbeat.Module},
		api{13, leavegroup.Module},
		api{14, syncgroup.Module},
		api{15, describegroups.Module},
		api{16, listgroups.Module},
		api{17, saslhandshake.Module},
		api{18, apiversions.Module},
		api{19, createtopics.Module},
		api{20, deletetopics.Module},
		api{21, deleterecords.Module},
		api{22, initproducerid.Module},
		api{23, offsetforleaderepoch.Module},
		api{24, addpartitionstotxn.Module},
		api{25, addoffsetstotxn.Module},
		api{26, endtxn.Module},
		api{27, writetxnmarkers.Module},
		api{28, txnoffsetcommit.Module},
		api{29, describeacls.Module},
		api{30, createacls.Module},
		api{31, deleteacls.Module},
		api{32, describeconfigs.Module},
		api{33, alterconfigs.Module},
		api{34, alterreplicalogdirs.Module},
		api{35, describelogdirs.Module},
		api{36, saslauthenticate.Module},
		api{37, createpartitions.Module},
		api{42, deletegroups.Module},
		api{43, electleaders.Module},
		api{44, incrementalalterconfigs.Module},
		api{45, alterpartitionassignments.Module},
		api{46, listpartitionreassignments.Module},
		api{47, offsetdelete.Module},
		api{48, describeclientquotas.Module},
		api{49, alterclientquotas.Module},
		api{50, describeuserscramcredentials.Module},
		api{51, alteruserscramcredentials.Module},
		api{55, describequorum.Module},
		api{57, updatefeatures.Module},
		api{60, describecluster.Module},
		api{61, describeproducers.Module},
		api{64, unregisterbroker.Module},
		api{65, describetransactions.Module},
		api{66, listtransactions.Module},
		api{68, consumergroupheartbeat.Module},
		api{69, consumergroupdescribe.Module},
		api{71, gettelemetrysubscriptions.Module},
		api{72, pushtelemetry.Module},
		api{74, listconfigresources.Module},
		api{75, describetopicpartitions.Module},
		api{76, sharegroupheartbeat.Module},
		api{77, sharegroupdescribe.Module},
		api{78, sharefetch.Module},
		api{79, shareacknowledge.Module},
		api{88, streamsgroupheartbeat.Module},
		api{89, streamsgroupdescribe.Module},
		api{90, describesharegroupoffsets.Module},
		api{91, altersharegroupoffsets.Module},
		api{92, deletesharegroupoffsets.Module},
		api{20000, importrecords.Module},
	)
}

// Coordinator returns the group coordinators, of which groups.coordinator selects
// one. It includes [Ledger], through which the durable one saves its groups.
//
// To use another, leave this out and list a module that provides a
// coordinator.Coordinator, such as memory.Module, or durable.Module with [Ledger].
// A gateway needs exactly one. Plugins cannot decorate a coordinator that is listed in this way.
func Coordinator() fx.Option {
	return fx.Options(chosencoordinator.Module, Ledger(),
		memory.Candidate,
		durable.Candidate,
	)
}

// Ledger returns the module that provides the coordinator.Ledger, with which a coordinator saves
// its groups in the backend and expires their offsets. [Coordinator] includes it, so list it only
// with a module that takes the place of Coordinator, such as durable.Module.
//
// Do not provide the backend itself as the ledger, although it has the methods. After a change from a
// coordinator that saves no groups, the backend would expire the old offsets of groups that are
// still in use. This ledger first waits for one groups.offsets_retention.
func Ledger() fx.Option { return fx.Provide(coordinators.Ledger) }

// Backend returns the storage for topics, records and committed offsets.
// storage.backend selects local files, memory or an Apache Iggy server. The
// selected backend also gets the list of problems that health checks report, and
// the read-only topic __consumer_offsets.
//
// To use another, leave this out and list a module that provides a
// backend.Backend. A gateway needs exactly one.
func Backend() fx.Option { return fx.Options(chosen.Module, watchdog.Module, offsetsview.Module) }

// Registry returns the schema registry, which is off unless registry.listen is set.
// List it after [Core] and [Backend], because it needs their users and topics to start.
func Registry() fx.Option { return registry.Module }

// Option changes the list of handlers.
type Option func(*choice)

// Without removes APIs. The gateway does not advertise them in ApiVersions, and closes
// any connection that uses one. Naming an API that [Handlers] does not list is an
// error at startup.
func Without(keys ...kmsg.Key) Option {
	return func(c *choice) { c.without = append(c.without, keys...) }
}

// api is an API key and the module that provides its handler.
type api struct {
	key    kmsg.Key
	module fx.Option
}

// choice collects the options of [Handlers].
type choice struct{ without []kmsg.Key }

// choose returns the modules of the APIs that the options do not remove.
func choose(opts []Option, apis ...api) fx.Option {
	var c choice
	for _, opt := range opts {
		opt(&c)
	}
	var modules []fx.Option
	for _, a := range apis {
		if !slices.Contains(c.without, a.key) {
			modules = append(modules, a.module)
		}
	}
	for _, key := range c.without {
		if !slices.ContainsFunc(apis, func(a api) bool { return a.key == key }) {
			modules = append(modules, fx.Error(fmt.Errorf(
				"gateway.Without(%d): the list has no handler for key %d (%s)", key, key, key.Name())))
		}
	}
	return fx.Options(modules...)
}
