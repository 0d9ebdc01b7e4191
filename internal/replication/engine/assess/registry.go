package assess

import "github.com/iggykafka/gateway/internal/replication/engine/observe"

// This file has a warning for those who move from another schema registry to the gateway's built-in one. The plan and
// finish commands call it.

// SchemasTopic is the topic of a schema registry.
const SchemasTopic = "_schemas"

// ReportRegistry adds a warning if a schema registry's topic is selected. The old registry may have its default
// compatibility level in its own configuration file, and a copy of the topic then lacks that level.
func ReportRegistry(s *observe.Snapshot, f *Findings) {
	if s.Topic(SchemasTopic) != nil {
		f.Add(Warning, SchemasTopic, "a default compatibility level in the old registry's own configuration is not in this topic, "+
			"and the built-in registry would use BACKWARD; after finish, run schemas copy to take it over, or set it with PUT /config")
	}
}
