package topicconfig

// MirrorSource is the config that makes a new topic a mirror; see backend.Mirrors. Kafka does not
// have it, so it is listed only for topics that set it, and has no default.
const MirrorSource = "mirror.source"

var mirrorSource = define(MirrorSource, text, "", notEmpty, "").
	effective("Cluster and topic that this read-only topic is copied from; deleting the config promotes the topic.")

func notEmpty(_ string, value any) (string, any) {
	if value == "" {
		return "String must be non-empty", value
	}
	return "", nil
}

// CheckMirrorChange returns an [Error] if a change of a topic's overrides adds or changes
// [MirrorSource].
func CheckMirrorChange(before, after map[string]string) error {
	switch source, set := after[MirrorSource]; {
	case !set || source == before[MirrorSource]:
		return nil
	case before[MirrorSource] == "":
		return Error("The topic is not a mirror, or has been promoted. " + MirrorSource + " can be set only when a topic is created.")
	}
	return Error("The topic is a mirror of another source. " + MirrorSource + " cannot be changed.")
}
