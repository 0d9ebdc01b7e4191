package host

// groupTypes lists the group types by name. It omits classic and consumer groups, which share one
// state machine, [consumer.Group], because each can be converted into the other.
var groupTypes = map[string]groupType{
	shareType.name:   shareType,
	streamsType.name: streamsType,
}
