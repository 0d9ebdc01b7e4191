package host

// groupTypes lists the group types by name. It omits classic and consumer groups. Those two can be
// converted into each other, so they have one common state machine, [consumer.Group].
var groupTypes = map[string]groupType{
	shareType.name:   shareType,
	streamsType.name: streamsType,
}
