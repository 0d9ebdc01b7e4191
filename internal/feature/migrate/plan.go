package migrate

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// Plan is what a run would do.
type Plan struct {
	Topics []PlannedTopic `json:"topics"`
	Groups []PlannedGroup `json:"groups"`
	// ACLs and Quotas count those that the target lacks.
	ACLs     int       `json:"acls"`
	Quotas   int       `json:"quotas"`
	Findings []Finding `json:"findings"`
	// Offsets is the migration's mode.
	Offsets Offsets `json:"offsets"`
}

// PlannedTopic is a topic of the source.
type PlannedTopic struct {
	Name string `json:"name"`
	// Action is "create", "fill" for an empty topic, "resume" or "blocked".
	Action     string `json:"action"`
	Partitions int    `json:"partitions"`
	// Offsets is an upper limit of the records that are left to copy.
	Offsets int64 `json:"offsets"`
	// Bytes is the size of one replica on the source, or -1 if that is unknown.
	Bytes int64 `json:"bytes"`
	// TargetBytes estimates what the records that are left to copy will take in one replica on the target. It is -1 for a blocked topic.
	TargetBytes int64 `json:"target_bytes"`
	// Configs are the target's overrides after finish.
	Configs map[string]string `json:"configs"`
	// Format is the topic's iggy.format on the target. It is empty unless that is on Iggy.
	Format string `json:"iggy_format,omitempty"`
}

// PlannedGroup is a group of the source.
type PlannedGroup struct {
	Name string `json:"name"`
	// Action is "copy", or "leave" for a group that is active on the target.
	Action     string `json:"action"`
	Partitions int    `json:"partitions"`
	// Lag is the group's lag on the source.
	Lag int64 `json:"lag"`
}

// planner adds up a Plan.
type planner struct {
	*Migration
	survey   *survey
	profile  *profile
	catalog  *topicconfig.Catalog
	scanAll  bool
	denied   map[string]bool // topics for which a permission is missing, or that a plugin refuses
	findings findings
}

// Plan changes nothing. It reads the records of topics that admit larger ones than the target
// does, and with scanAll those of all topics.
func (m *Migration) Plan(ctx context.Context, scanAll bool) (plan *Plan, err error) {
	p := planner{Migration: m, scanAll: scanAll, denied: map[string]bool{}}
	if p.survey, err = m.survey(ctx, m.givenScope()); err != nil {
		return nil, err
	}
	if p.profile, err = m.profile(ctx, p.survey.target); err != nil {
		return nil, err
	}
	if p.catalog, err = topicconfig.NewCatalog(nil); err != nil {
		return nil, err
	}
	if err := m.checkOffsets(ctx, p.profile, &p.findings); err != nil {
		return nil, err
	}
	p.survey.report(&p.findings)
	plan = &Plan{Topics: []PlannedTopic{}, Groups: []PlannedGroup{}, Offsets: m.offsets()}
	for _, step := range []func(context.Context, *Plan) error{
		p.topicPermissions, p.pluginRefusals, p.topics, p.applications, p.groups, p.access, p.clusterPermissions, p.users,
	} {
		if err := step(ctx, plan); err != nil {
			return nil, err
		}
	}
	plan.Findings = p.findings.sorted()
	return plan, nil
}

func (p *planner) topics(ctx context.Context, plan *Plan) error {
	sizes, needed := sizesOf(ctx, p.source, nil), int64(0)
	for _, t := range p.survey.topics {
		planned := PlannedTopic{Name: t.name, Action: "resume", Partitions: len(t.source.Leaders), Offsets: p.survey.lag(t), TargetBytes: -1, Configs: configs{}}
		for _, name := range t.source.Partitions() {
			if size, known := sizes[name]; known && planned.Bytes >= 0 {
				planned.Bytes += size
			} else {
				planned.Bytes = -1
			}
		}
		switch {
		case t.obstacle != "" || p.denied[t.name]:
			planned.Action = "blocked"
		case !t.exists():
			planned.Action = "create"
		case t.state == nil:
			planned.Action = "fill"
		}
		if err := p.check(ctx, t, &planned); fatal(ctx, err) {
			return err
		} else if err != nil {
			planned.Action = "blocked"
			p.findings.add(Error, t.name, "%v", err)
		}
		plan.Topics, needed = append(plan.Topics, planned), needed+max(0, planned.TargetBytes)
	}
	if free := p.profile.freeBytes; p.profile.brokers == 1 && free > 0 && needed > free {
		p.findings.add(Warning, "topics", "they will take about %d bytes, but the target has only %d free", needed, free)
	}
	for name, t := range p.survey.source.Topics {
		if strings.HasPrefix(name, systemPrefix) && !t.Internal && name != DefaultStateTopic && name != p.options.StateTopic &&
			!p.survey.scope.topic(t) && selected(p.survey.scope.Topics, p.survey.scope.ExcludeTopics, name) {
			p.findings.add(Warning, name, "not copied, because its name begins with %s; name it in --topics to copy it", systemPrefix)
		}
	}
	for _, t := range plan.Topics {
		if t.Format != "" {
			p.findings.add(Warning, "topics", "%s", formatNotes[t.Format])
		}
	}
	return nil
}

// formatNotes say what differs on Iggy, for each iggy.format.
var formatNotes = map[string]string{
	topicconfig.FormatRecord: "Iggy stores records uncompressed, and retention.ms counts from the time of the copy",
	topicconfig.FormatBatch: "Iggy stores them with iggy.format=batch, in which a native client reads whole Kafka batches in place of records, " +
		"does not see Kafka's offsets, and cannot write; --offsets translated can use iggy.format=record; retention.ms counts from the time of the copy",
}

// formatOf returns the iggy.format that a topic has or gets on the target, or "" unless that is on Iggy.
// It is never the source's: a migration is the way to change it.
func (p *planner) formatOf(ctx context.Context, t *topic) (string, error) {
	switch {
	case !p.profile.iggy:
		return "", nil
	case p.same():
		return topicconfig.FormatBatch, nil
	case !t.exists():
		return topicconfig.FormatOf(p.profile.defaults), nil
	}
	described, err := describeConfigs(ctx, p.target, t.name)
	return topicconfig.FormatOf(valuesOf(described)), err
}

func (p *planner) check(ctx context.Context, t *topic, planned *PlannedTopic) error {
	if planned.Action == "blocked" {
		return nil
	}
	c, err := p.configsOf(ctx, p.profile, t, &p.findings)
	if err != nil {
		return err
	}
	planned.Configs = c.final
	if !t.exists() {
		if err := p.target.Retry(ctx, func() error {
			_, err := p.profile.validate(ctx, t.name, planned.Partitions, c.copying)
			return err
		}); err != nil {
			return err
		}
	}
	if planned.Format, err = p.formatOf(ctx, t); err != nil {
		return err
	}
	size, err := p.estimate(ctx, t, planned.Format)
	if err != nil {
		return err
	}
	planned.TargetBytes = size
	byRecord := planned.Format == topicconfig.FormatRecord
	if n := len(t.target.Leaders); n > planned.Partitions {
		p.findings.add(Warning, t.name, "the target topic has %d partitions, not %d, so producers will map keys to other partitions", n, planned.Partitions)
	}
	if limit := c.effective.cleanup().bytes; limit >= 0 && !p.same() && (byRecord || planned.Bytes/int64(max(1, planned.Partitions)) > limit) {
		p.findings.add(Warning, t.name, "the records may take more than retention.bytes=%d on the target; finish then refuses until you raise it on the source", limit)
	}
	if p.survey.inTransaction(t) {
		p.findings.add(Warning, t.name, "a transaction is open; the records from its start on are copied once it has ended")
	}
	effective := func(config string) bool { return p.takesEffect(config) && !(byRecord && config == "compression.type") }
	if idle := slices.DeleteFunc(slices.Sorted(maps.Keys(c.final)), effective); len(idle) > 0 {
		p.findings.add(Warning, t.name, "stored, but without effect on the target: %s", strings.Join(idle, ", "))
	}
	if admitted, _ := strconv.Atoi(c.effective[maxMessageBytes]); p.scanAll || admitted > p.recordLimit() {
		return p.scan(ctx, t, byRecord)
	}
	return nil
}

func (p *planner) takesEffect(config string) bool {
	definition, known := p.catalog.Lookup(config)
	return !p.profile.gateway || !known || definition.Effective
}

// iggyRecordLimit is the largest payload of an Iggy message.
const iggyRecordLimit = 64_000_000

func (p *planner) recordLimit() int {
	limit := p.profile.requestLimit - requestOverhead
	if p.profile.iggy {
		return min(limit, iggyRecordLimit)
	}
	return limit
}

// scan reads what is left to copy of a topic, and reports the records that the target cannot keep as they are.
func (p *planner) scan(ctx context.Context, t *topic, byRecord bool) error {
	for _, name := range t.source.Partitions() {
		var oversized, first, untimed int64
		read := cluster.Read{Ref: t.sourceRef(name), Offset: p.survey.next(t, name)}
		if err := p.source.Scan(ctx, read, p.survey.from[name].Stable, cluster.Committed, func(r *cluster.Record) bool {
			if r.Size() > p.recordLimit() {
				if oversized++; oversized == 1 {
					first = r.Offset
				}
			}
			if r.Timestamp < 0 {
				untimed++
			}
			return true
		}); err != nil {
			return err
		}
		if oversized > 0 {
			p.findings.add(Error, name.String(), "%d records exceed the target's limit of %d bytes, the first at offset %d", oversized, p.recordLimit(), first)
		}
		if untimed > 0 && byRecord {
			p.findings.add(Warning, name.String(), "%d records have no timestamp; Iggy gives them the time of the copy", untimed)
		}
	}
	return nil
}

func (p *planner) applications(ctx context.Context, _ *Plan) error {
	connect, err := p.connectTopics(ctx, p.survey)
	for _, name := range connect {
		p.findings.add(Warning, name, "%s", p.survey.connectAdvice())
	}
	return err
}

func (p *planner) groups(ctx context.Context, plan *Plan) error {
	gs := p.newGroups(&p.findings)
	all, err := gs.read(ctx, p.survey)
	if err != nil {
		return err
	}
	gs.reportUnmatched(Warning)
	reportStreams(p.survey, all, &p.findings)
	for _, g := range all {
		planned := PlannedGroup{Name: g.name, Action: "copy", Partitions: len(g.offsets)}
		for _, o := range g.offsets {
			b := p.survey.from[o.partition]
			if planned.Lag += max(0, b.End-max(b.Start, o.source.At)); o.beyondEnd {
				p.findings.add(Warning, g.subject(), "its offset %d is beyond the end of %s, and cannot be copied", o.source.At, o.partition)
			}
		}
		if g.active() {
			planned.Action = "leave"
			p.findings.add(Warning, g.subject(), "it is active on the target, so its offsets there are left alone")
		} else if err := p.groupPermissions(ctx, g); err != nil {
			return err
		}
		if g.share != nil && g.share.unplaced != "" {
			p.findings.add(Warning, g.subject(), "%s", g.waitingFor())
		}
		if len(g.others) > 0 {
			p.findings.add(Warning, g.subject(), "it also has offsets for topics that are not selected: %s", strings.Join(g.others, ", "))
		}
		plan.Groups = append(plan.Groups, planned)
	}
	return nil
}

func (p *planner) access(ctx context.Context, plan *Plan) error {
	missing, err := p.missingACLs(ctx, p.survey.scope, &p.findings)
	if err != nil {
		return err
	}
	plan.ACLs = len(missing)
	quotas, err := p.missingQuotas(ctx, &p.findings)
	if err != nil {
		return err
	}
	if plan.Quotas, err = p.alterQuotas(ctx, p.target.Admin.ValidateAlterClientQuotas, quotas, &p.findings); err != nil {
		return err
	}
	_, err = p.batchLimit(ctx, &p.findings)
	return err
}

// users reports the SCRAM users that the target lacks. No broker reveals their credentials.
func (p *planner) users(ctx context.Context, _ *Plan) error {
	wanted, err := p.source.Admin.DescribeUserSCRAMs(ctx)
	if err != nil && !unsupported(err) {
		p.findings.add(Warning, "users", "SCRAM users are not copied, and the source does not list them: %v", err)
	}
	present, _ := p.target.Admin.DescribeUserSCRAMs(ctx)
	var missing []string
	for name := range wanted {
		if len(present[name].CredInfos) == 0 {
			missing = append(missing, name)
		}
	}
	if slices.Sort(missing); len(missing) > 0 {
		p.findings.add(Warning, "users", "SCRAM passwords cannot be read; create these users on the target: %s", strings.Join(missing, ", "))
	}
	return ctx.Err()
}
