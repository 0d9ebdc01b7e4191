package host

// groupTypes lists the types of groups other than classic and consumer groups, which
// are one machine because they turn into each other.
var groupTypes = map[string]groupType{
	shareType.name:   shareType,
	streamsType.name: streamsType,
}
