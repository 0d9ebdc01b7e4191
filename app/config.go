package app

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/metrics"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/tracing"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/importguard"
	"github.com/iggykafka/gateway/internal/scaleout/active"
	"github.com/iggykafka/gateway/internal/schemas/registry"
	"github.com/iggykafka/gateway/internal/topics/startuptopics"
	"github.com/iggykafka/gateway/security/audit"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/iggyusers"
	"github.com/iggykafka/gateway/security/oauthbearer"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/quotas"
	"github.com/iggykafka/gateway/security/ssl"
	"github.com/iggykafka/gateway/security/users"
)

// Config is the whole configuration of the gateway. The struct tags are the names of the keys; a
// key in a section is written section.name. Each field's comment gives the unit, the default and
// the meaning of zero. --help and config.example.yaml are generated from these comments.
type Config struct {
	// Dev changes defaults for a laptop or a test (default false). Groups start quickly, writes
	// are not synced, any replication factor is accepted, and data is in memory unless
	// storage.dir is set. The console shows records and acts without a login, unless Kafka
	// clients authenticate or are authorized. If listen has port 0, all default ports are free
	// ones. A line of JSON with all addresses follows the ready line.
	Dev bool `config:"dev"`
	// Faults lets tests add rules that fail, delay or disconnect requests, with "kafka-gateway
	// faults" or at /debug/faults on the admin listener (default false). --dev does not set
	// it. Never set it in production.
	Faults bool `config:"faults"`
	// Server holds the keys about connections and requests; they have no
	// section.
	Server server.Config `config:",squash"`
	// NodeID is the broker ID of the gateway (default 1). With scale_out.enabled, each
	// gateway needs its own.
	NodeID int32 `config:"node_id,zero"`
	// Rack is the rack or zone that clients see for this gateway, as Kafka's broker.rack
	// (default "": none). It does not affect which partitions the gateway leads.
	Rack string `config:"rack"`
	// DescribePartitionsMax is the maximum number of partitions in one
	// DescribeTopicPartitions response (default 2000).
	DescribePartitionsMax int32 `config:"describe_partitions_max"`

	Storage  Storage            `config:"storage"`
	Iggy     iggy.Config        `config:"iggy"`
	ScaleOut active.Config      `config:"scale_out"`
	Topics   settings.Topics    `config:"topics"`
	Message  Message            `config:"message"`
	Producer Producer           `config:"producer"`
	Fetch    settings.Fetch     `config:"fetch"`
	Offsets  settings.Offsets   `config:"offsets"`
	Groups   coordinator.Config `config:"groups"`
	// StartupTopics lists the topics that the gateway creates when it starts.
	StartupTopics StartupTopics `config:"startup_topics"`
	// Transactions configures the transaction coordinator.
	Transactions transaction.Config `config:"transactions"`
	Log          Log                `config:"log"`
	Admin        admin.Config       `config:"admin"`
	Metrics      metrics.Config     `config:"metrics"`
	Tracing      tracing.Config     `config:"tracing"`
	// Telemetry configures the metrics that clients push (KIP-714).
	Telemetry telemetry.Config `config:"telemetry"`
	// TLS configures the encrypted listeners.
	TLS ssl.Config `config:"tls"`
	// SASL configures client authentication.
	SASL SASL `config:"sasl"`
	// Authorization configures what clients are allowed to do.
	Authorization authorizer.Config `config:"authorization"`
	// Quotas configures client quotas.
	Quotas quotas.Config `config:"quotas"`
	// Audit configures the audit log.
	Audit audit.Config `config:"audit"`
	// Registry configures the built-in schema registry.
	Registry Registry `config:"registry"`
	// Mirror configures imports into mirror topics.
	Mirror importguard.Config `config:"mirror"`
	// Replica makes the gateway a replica of another cluster.
	Replica Replica `config:"replica"`
}

// StartupTopics is the section "startup_topics", and StartupTopic one of its entries.
type (
	StartupTopics = startuptopics.Config
	StartupTopic  = startuptopics.Topic
)

// Registry is the section "registry".
type Registry = registry.Config

// Storage is the section "storage".
type Storage struct {
	// Backend selects where records and committed offsets are stored (default
	// embedded). "embedded" uses files in storage.dir. "memory" loses all data at
	// shutdown. "iggy" uses the Apache Iggy server configured in the iggy section and
	// ignores the other storage keys.
	Backend         string `config:"backend"`
	embedded.Config `config:",squash"`
}

// SASL is the section "sasl".
type SASL struct {
	Logins sasl.Config  `config:",squash"`
	Users  users.Config `config:",squash"`
	Plain  plain.Config `config:"plain"`
	// Iggy configures PLAIN authentication against the users of an Iggy server.
	Iggy        iggyusers.Config   `config:"iggy"`
	OAuthBearer oauthbearer.Config `config:"oauthbearer"`
}

// Validate reports every value that cannot work, one line each.
func (s SASL) Validate() error {
	return errors.Join(s.Logins.Validate(), s.Users.Validate(), s.Iggy.Validate(), s.OAuthBearer.Validate())
}

// Message is the section "message".
type Message struct {
	// MaxBytes is the maximum size of a record batch after compression, in bytes, for
	// topics that do not set max.message.bytes (default 1048588).
	MaxBytes int32 `config:"max_bytes"`
}

// Producer is the section "producer".
type Producer struct {
	// IDExpiration is how long the sequence numbers of an idle idempotent producer are
	// retained (default 24h).
	IDExpiration time.Duration `config:"id_expiration"`
}

// Log is the section "log".
type Log struct {
	// Level is the minimum level of messages logged to standard error: debug, info,
	// warn or error (default info).
	Level string `config:"level"`
	// Format is the log format: console or json (default console).
	Format string `config:"format"`
}

// DefaultConfig returns the configuration in which every key has its default value.
func DefaultConfig() Config {
	return Config{
		Server:                server.DefaultConfig(),
		NodeID:                1,
		DescribePartitionsMax: 2000,
		Storage:               Storage{Backend: string(chosen.Embedded), Config: embedded.DefaultConfig()},
		Iggy:                  iggy.DefaultConfig(),
		Topics: settings.Topics{
			AutoCreate: true, DefaultPartitions: 1, MaxNewPartitions: 10_000, DeleteEnable: true,
		},
		Message:   Message{MaxBytes: 1_048_588},
		Producer:  Producer{IDExpiration: 24 * time.Hour},
		Fetch:     settings.Fetch{MaxBytes: 57_671_680, MaxWait: 300 * time.Second},
		Offsets:   settings.Offsets{MetadataMax: 4096},
		Groups:    coordinator.DefaultConfig(),
		Log:       Log{Level: "info", Format: "console"},
		Admin:     admin.DefaultConfig(),
		Metrics:   metrics.DefaultConfig(),
		Tracing:   tracing.DefaultConfig(),
		Telemetry: telemetry.DefaultConfig(),

		Transactions: transaction.DefaultConfig(),

		SASL: SASL{
			Logins: sasl.DefaultConfig(), Users: users.DefaultConfig(), Plain: plain.DefaultConfig(),
			Iggy: iggyusers.DefaultConfig(), OAuthBearer: oauthbearer.DefaultConfig(),
		},
		Authorization: authorizer.DefaultConfig(),
		Quotas:        quotas.DefaultConfig(),
		TLS:           ssl.DefaultConfig(),
		Audit:         audit.DefaultConfig(),
		Replica:       Replica{StateTopic: pair.DefaultStateTopic},
	}
}
