package assess

import (
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file has advice for applications that need special care when they switch to the target, mostly because they store
// offsets in a place of their own. If offsets are translated, the record at offset 500 of the source may be at 320 on the
// target. A run corrects the commits of groups, but cannot correct an offset in a Spark checkpoint.

// OffsetsSubject is the subject of the findings about whether a migration keeps or translates offsets.
const OffsetsSubject = "offsets"

// sinkPrefix begins the group name of a sink connector of Kafka Connect.
const sinkPrefix = "connect-"

// offsetKeeper is an application that stores offsets where a migration does not translate them.
type offsetKeeper struct {
	// topic and group match the default names of the application's topics and groups. Either may be nil.
	topic, group *regexp.Regexp
	// name and effect complete the warning "it seems to belong to NAME, which EFFECT".
	name, effect string
}

// offsetKeepers are the known applications. The first match counts, so the more specific patterns come first. Kafka
// Streams is missing, because ReportStreams covers it.
var offsetKeepers = []offsetKeeper{
	{
		topic: regexp.MustCompile(`^control-iceberg`), group: regexp.MustCompile(`^(connect-.+-coord$|cg-control-)`),
		name:   "the Iceberg sink connector",
		effect: "keeps the offsets of its control topic in its tables, and would silently drop rows",
	},
	{
		group:  regexp.MustCompile("^" + sinkPrefix),
		name:   "a sink connector of Kafka Connect",
		effect: "skips or repeats records if it keeps its offsets in its destination, as those with exactly-once delivery do",
	},
	{
		topic:  regexp.MustCompile(`^mm2-offset-syncs\.|^mm2-offsets\.|\.checkpoints\.internal$`),
		name:   "MirrorMaker 2",
		effect: "keeps offsets in its own topics, and would skip or repeat records",
	},
	{
		group:  regexp.MustCompile(`^spark-kafka-`),
		name:   "Spark",
		effect: "keeps offsets in its checkpoints, and would skip or repeat records",
	},
	{
		group:  regexp.MustCompile(`^kafka-supervisor-`),
		name:   "Druid",
		effect: "keeps offsets in its metadata store, and would skip or repeat records",
	},
	{
		group:  regexp.MustCompile(`^materialize-`),
		name:   "Materialize",
		effect: "keeps offsets with its sources, and would skip or repeat records",
	},
}

// ReportOwnOffsets warns of applications that store offsets outside Kafka, if offsets are translated. It names
// those whose topics or groups it recognizes.
func ReportOwnOffsets(snapshot *observe.Snapshot, findings *Findings) {
	if snapshot.SameOffsets {
		return
	}
	findings.Add(Warning, OffsetsSubject, "they will differ on the target, "+
		"so applications that store offsets outside Kafka will break: Flink, Spark and exactly-once sink connectors, "+
		"among others, skip or repeat records without an error; --offsets same keeps them")
	report := func(subject, name string, patternOf func(offsetKeeper) *regexp.Regexp) {
		for _, keeper := range offsetKeepers {
			if pattern := patternOf(keeper); pattern != nil && pattern.MatchString(name) {
				findings.Add(Warning, subject, "it seems to belong to %s, which %s; use --offsets same",
					keeper.name, keeper.effect)
				return
			}
		}
	}
	for _, topic := range snapshot.Topics {
		report(topic.Name, topic.Name, func(keeper offsetKeeper) *regexp.Regexp { return keeper.topic })
	}
	for _, group := range snapshot.Groups {
		report(group.Subject(), group.Name, func(keeper offsetKeeper) *regexp.Regexp { return keeper.group })
	}
}

const streamsAdvice = "stop all instances, run finish, and delete the local state of every instance " +
	"(its directory in state.dir) before you start it on the target; " +
	"local state holds offsets of the source, and silently gives wrong results"

// ReportStreams adds advice on how to move each Kafka Streams application, if offsets are translated. It recognizes an
// application by its group or, if that is not selected, by its internal topics.
func ReportStreams(snapshot *observe.Snapshot, findings *Findings) {
	if snapshot.SameOffsets { // its local state stays valid
		return
	}
	for _, group := range snapshot.Groups {
		if group.IsStreamsApp {
			findings.Add(Warning, group.Subject(), "it is a Kafka Streams application: "+streamsAdvice)
		}
	}
	for _, topic := range snapshot.Topics {
		ownsTopic := func(group *observe.Group) bool { return strings.HasPrefix(topic.Name, group.Name+"-") }
		if observe.IsStreamsTopic(topic.Name) && !slices.ContainsFunc(snapshot.Groups, ownsTopic) {
			findings.Add(Warning, topic.Name, "it seems to belong to a Kafka Streams application: "+streamsAdvice)
		}
	}
}

// ConnectAdvice says how to move a topic of Kafka Connect or of a schema registry.
func ConnectAdvice(snapshot *observe.Snapshot) string {
	const advice = "; start them on the target after finish"
	if snapshot.SameOffsets { // a mirror is closed to producers until finish
		return "Kafka Connect and schema registries write to their topics when they start" + advice
	}
	return "Kafka Connect and schema registries refuse their topics until these are compacted" + advice
}

// SchemasTopic is the topic of a schema registry.
const SchemasTopic = "_schemas"

// ReportRegistry adds a warning if a schema registry's topic is selected. The old registry may have its default
// compatibility level in its own configuration file, and a copy of the topic then lacks that level.
func ReportRegistry(snapshot *observe.Snapshot, findings *Findings) {
	if snapshot.Topic(SchemasTopic) != nil {
		findings.Add(Warning, SchemasTopic, "a default compatibility level in the old registry's own configuration "+
			"is not in this topic, and the built-in registry would use BACKWARD; "+
			"after finish, run schemas copy to take it over, or set it with PUT /config")
	}
}
