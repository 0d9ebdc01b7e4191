package backend

// TopicFormats is the optional capability of a backend on which the topic config topicconfig.Format takes effect. Every
// topic of such a backend has that config among its overrides, with one exception: a topic in the format
// topicconfig.FormatRecord lacks it if it was created without it.
//
// The backend may itself add topicconfig.Format and topicconfig.Rewrite to a new topic, and it keeps them if a change
// leaves them out. In both cases, it lists them in [Topic.Undeclared].
type TopicFormats interface {
	// NewTopicFormat returns the override that CreateTopic would give a topic with these
	// overrides, or "" for none. Its error is a *ConfigError if CreateTopic would refuse the format.
	NewTopicFormat(overrides map[string]string) (string, error)
}
