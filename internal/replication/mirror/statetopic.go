package mirror

// StateTopic names the topic that holds the state of a gateway with replica.source.
type StateTopic string

// DefaultStateTopic is the name of the state topic unless the operator chooses another.
const DefaultStateTopic = "__kafka_gateway_migration"

// StateKeeper is a backend that accepts records for the state topic while its disk is too full for others.
type StateKeeper interface {
	// KeepSpaceFor names the state topic of a gateway with replica.source.
	KeepSpaceFor(stateTopic string)
}
