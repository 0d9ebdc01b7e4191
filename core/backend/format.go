package backend

// TopicFormats is the optional capability of a backend on which the topic config
// topicconfig.Format takes effect. Its topics have that config among their overrides, unless they
// have topicconfig.FormatRecord and were created without it.
//
// The backend may add topicconfig.Format and topicconfig.Rewrite to a new topic, and keeps them if
// a change leaves them out. It lists them in [Topic.Undeclared] then.
type TopicFormats interface {
	// NewTopicFormat returns the override that CreateTopic would give a topic with these
	// overrides, or "" for none. Its error is a *ConfigError if CreateTopic would refuse the format.
	NewTopicFormat(overrides map[string]string) (string, error)
}
