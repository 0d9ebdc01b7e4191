package topicconfig

import "maps"

// Rewrite is the config that makes compaction on Iggy free disk space and erase records. Kafka does
// not have it, and it has no effect on other backends.
const Rewrite = "iggy.rewrite"

var iggyRewrite = define(Rewrite, boolean, "false", nil, "").
	effective("Whether compaction on Iggy copies the live records elsewhere and deletes the old segments; cannot be turned off again.")

// Rewrites reports whether overrides turn [Rewrite] on.
func Rewrites(overrides map[string]string) bool { return isTrue(overrides[Rewrite]) }

// WithRewrite returns a copy of overrides that turns [Rewrite] on.
func WithRewrite(overrides map[string]string) map[string]string {
	with := make(map[string]string, len(overrides)+1)
	maps.Copy(with, overrides)
	with[Rewrite] = "true"
	return with
}

// KeepRewrite keeps [Rewrite] on across a change of a topic's overrides, if it was on before. If the change omits the
// config, the result has it again. If the change sets it to false, KeepRewrite returns an [Error]. It modifies
// neither map.
func KeepRewrite(before, after map[string]string) (map[string]string, error) {
	switch _, set := after[Rewrite]; {
	case !Rewrites(before) || Rewrites(after):
		return after, nil
	case set:
		return nil, Error(Rewrite + " cannot be turned off, because Iggy's log may no longer have all records. Copy them to a new topic instead.")
	}
	return WithRewrite(after), nil
}

// IggyOnly reports whether a config says how Iggy stores a topic. Tools must not copy it to another cluster.
func IggyOnly(name string) bool { return name == Format || name == Rewrite || name == BestEffort }
