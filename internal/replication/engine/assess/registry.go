package assess

import "github.com/iggykafka/gateway/internal/replication/engine/observe"

// SchemasTopic is the topic of a schema registry.
const SchemasTopic = "_schemas"

// ReportRegistry names the setting of a schema registry that a copy of its topic may lack.
func ReportRegistry(s *observe.Snapshot, f *Findings) {
	if s.Topic(SchemasTopic) != nil {
		f.Add(Warning, SchemasTopic, "a default compatibility level in the old registry's own configuration is not in this topic, "+
			"and the built-in registry would use BACKWARD; after finish, run schemas copy to take it over, or set it with PUT /config")
	}
}
