package assess

import (
	"regexp"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file warns of applications that store Kafka offsets in a place of their own. If a migration translates offsets,
// the record at offset 500 of the source may be at 320 on the target. A run corrects the commits of groups, but cannot
// correct an offset in a Spark checkpoint. The plan command calls ReportOwnOffsets.

// OffsetsSubject is the subject of the findings about whether a migration keeps or translates offsets.
const OffsetsSubject = "offsets"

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
		group:  regexp.MustCompile("^" + sinkPrefix), // "connect-"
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
func ReportOwnOffsets(s *observe.Snapshot, f *Findings) {
	if s.SameOffsets {
		return
	}
	f.Add(Warning, OffsetsSubject, "they will differ on the target, so applications that store offsets outside Kafka will break: "+
		"Flink, Spark and exactly-once sink connectors, among others, skip or repeat records without an error; --offsets same keeps them")
	report := func(subject, name string, patternOf func(offsetKeeper) *regexp.Regexp) {
		for _, k := range offsetKeepers {
			if pattern := patternOf(k); pattern != nil && pattern.MatchString(name) {
				f.Add(Warning, subject, "it seems to belong to %s, which %s; use --offsets same", k.name, k.effect)
				return
			}
		}
	}
	for _, t := range s.Topics {
		report(t.Name, t.Name, func(k offsetKeeper) *regexp.Regexp { return k.topic })
	}
	for _, g := range s.Groups {
		report(g.Subject(), g.Name, func(k offsetKeeper) *regexp.Regexp { return k.group })
	}
}
