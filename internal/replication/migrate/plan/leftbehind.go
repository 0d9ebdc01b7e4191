package plan

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file reports what the target could not use, although a run copies its records.

// openLetters reports the share groups whose failed jobs would stay on the source, as they do with translated offsets.
func (p *planner) openLetters(context.Context, *Plan) error {
	leavesLetters := func(o observe.Offset) bool { return o.LettersLeftBehind != 0 }
	for _, g := range p.snapshot.Groups {
		if slices.ContainsFunc(g.Offsets, leavesLetters) {
			p.findings.Add(assess.Warning, g.Subject(), "the target could not list or retry its failed jobs; "+
				"before finish, run groups retry or groups drop on the source, or use --accept %s", assess.OpenLetters)
		}
	}
	return nil
}

// registryFormat reports a copy of the schemas in a format to which the built-in registry cannot write.
func (p *planner) registryFormat(_ context.Context, plan *Plan) error {
	for _, t := range plan.Topics {
		if t.Name == assess.SchemasTopic && t.Format == topicconfig.FormatRecord {
			p.findings.Add(assess.Warning, t.Name, "with iggy.format=record, the built-in registry stays read-only; "+
				"leave this topic out with --exclude-topics, and run schemas copy instead")
		}
	}
	return nil
}
