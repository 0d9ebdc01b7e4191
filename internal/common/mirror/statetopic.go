package mirror

// StateTopic names the topic that holds the state of a gateway with replica.source.
type StateTopic string
