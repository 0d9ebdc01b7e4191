package migrate

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// group is a consumer, streams or share group with offsets for the selected topics.
type group struct {
	name    string
	streams bool
	// changelogs are the source's topics with its state, selected or not.
	changelogs []string
	// share is nil unless it is a share group, whose offsets are its start offsets.
	share *shareGroup
	// onSource and onTarget say that it has members there.
	onSource, onTarget bool
	// moved says that it has an offset on the target that no run has written.
	moved   bool
	offsets []groupOffset
	// others are the topics for which it has offsets that are not selected.
	others []string
}

// groupOffset is a group's position in a partition.
type groupOffset struct {
	partition cluster.Partition
	source    kadm.Offset
	target    kadm.Offset // At is -1 if there is none
	// translated is the source's offset on the target, or -1 if the copy has not reached it.
	translated int64
	beyondEnd  bool // of the source's log
	begun      bool // the partition is being copied
	given      bool // a run has committed an offset for the group here
	promoted   bool // so no run commits it
	late       bool // the source's offset was unknown at the promotion
}

// copied reports whether a run has nothing to commit.
func (o groupOffset) copied() bool {
	return o.promoted || o.inSync() && o.given && o.source.Metadata == o.target.Metadata
}

func (g *group) copied() bool {
	return g.waitingFor() == "" && !slices.ContainsFunc(g.offsets, func(o groupOffset) bool { return !o.copied() })
}

func (o groupOffset) inSync() bool { return o.translated >= 0 && o.target.At == o.translated }

const groupPrefix = "group "

func (g *group) subject() string { return groupPrefix + g.name }

// active reports whether the group is in use on the target, so that its offsets there are its own.
func (g *group) active() bool { return g.onTarget || g.moved }

// waitingFor names an offset that the copy has not reached, or is empty.
func (g *group) waitingFor() string {
	if g.share != nil && g.share.unplaced != "" {
		return fmt.Sprintf("the source reports no start offset for %s, which has records; reset its offsets there", g.share.unplaced)
	}
	for _, o := range g.offsets {
		switch {
		case o.promoted:
		case o.beyondEnd:
			return fmt.Sprintf("its offset %d is beyond the end of %s on the source; reset it there", o.source.At, o.partition)
		case o.translated < 0:
			return fmt.Sprintf("the copy of %s has not reached its offset %d", o.partition, o.source.At)
		}
	}
	return ""
}

// groups finds the source's groups and translates their offsets.
type groups struct {
	*Migration
	findings *findings

	// The source's groups and the patterns without a group, by the last read.
	listed    kadm.ListedGroups
	unmatched []string

	seen     map[string]bool // in __consumer_offsets
	position cluster.Read    // in __consumer_offsets
	// known are the translations of the last read, most of which are needed again.
	known map[sourceOffset]int64
}

type sourceOffset struct {
	partition *state.Partition
	offset    int64
}

func (m *Migration) newGroups(f *findings) *groups {
	return &groups{Migration: m, findings: f, seen: map[string]bool{}}
}

// read returns the selected groups by name.
func (gs *groups) read(ctx context.Context, s *survey) (all []*group, err error) {
	if gs.listed, err = listGroups(ctx, gs.source); err != nil {
		return nil, err
	}
	names, err := gs.names(ctx, s)
	if err != nil {
		return nil, err
	}
	from, err := gs.fetchOffsets(ctx, gs.source, names)
	if err != nil {
		return nil, err
	}
	topics := map[string]*topic{}
	for _, t := range s.topics {
		topics[t.name] = t
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		offsets, readable := from[name]
		if readable && len(offsets) == 0 && isShare(gs.listed[name]) {
			return false // its configs decide where it starts
		}
		return !slices.ContainsFunc(offsets.Partitions().Topics(), func(t string) bool { return topics[t] != nil })
	})
	if gs.unmatched = unmatched(s.scope.Groups, names); len(names) == 0 {
		return nil, nil
	}
	listed, err := listGroups(ctx, gs.target)
	if err != nil {
		return nil, err
	}
	to, err := gs.fetchOffsets(ctx, gs.target, names)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { _, readable := to[name]; return !readable })
	onSource, err := withMembers(ctx, gs.source, gs.listed, names)
	if err != nil {
		return nil, err
	}
	onTarget, err := withMembers(ctx, gs.target, listed, names)
	if err != nil {
		return nil, err
	}
	if gs.log != nil { // a run that is going on may have made those commits
		if err := gs.log.Refresh(ctx); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		g := &group{name: name, onSource: onSource[name], onTarget: onTarget[name]}
		if isShare(gs.listed[name]) {
			if g.share, err = gs.readShareGroup(ctx, name); err != nil {
				return nil, err
			}
		}
		if g.compare(s, topics, from[name], to[name]); g.share != nil && g.promoted(s) {
			g.share.missing = nil
		}
		g.streams, g.changelogs = isStreams(s, gs.listed[name], g), changelogsOf(s, gs.listed, name)
		all = append(all, g)
	}
	return all, gs.translateAll(ctx, topics, all)
}

// reportUnmatched reports the patterns for which the last read has found no group.
func (gs *groups) reportUnmatched(severity Severity) {
	for _, pattern := range gs.unmatched {
		gs.findings.add(severity, "groups", "%q matches no group with offsets for the selected topics", pattern)
	}
}

func (g *group) compare(s *survey, topics map[string]*topic, from, to kadm.OffsetResponses) {
	for _, o := range from.Sorted() {
		p := cluster.Partition{Topic: o.Topic, Index: o.Partition}
		if topics[p.Topic] == nil {
			if s.source.Topics[p.Topic].Name != "" && !slices.Contains(g.others, p.Topic) {
				g.others = append(g.others, p.Topic)
			}
			continue
		}
		if o.At < 0 { // only a share group has such offsets
			if !g.share.fromEarliest && s.from[p].Start < s.from[p].End {
				g.share.unplaced = p.String()
			}
			continue
		}
		target, exists := to.Lookup(p.Topic, p.Index)
		if !exists {
			target.At = -1
		}
		copied, promoted := topics[p.Topic].partition(p), topics[p.Topic].promoted()
		// An active group may have committed since the survey.
		g.offsets = append(g.offsets, groupOffset{
			partition: p, source: o.Offset, target: target.Offset, translated: -1,
			beyondEnd: !g.onSource && o.At > s.from[p].End, begun: copied != nil, given: copied != nil && copied.Committed(g.name),
			promoted: promoted, late: promoted && (copied == nil || !copied.Knew(g.name, o.At)),
		})
	}
	to.Each(func(o kadm.OffsetResponse) {
		if t := topics[o.Topic]; t != nil {
			var p *state.Partition
			if t.state != nil { // even with an obstacle, or the group would be left alone in its other topics too
				p = t.state.Partitions[o.Partition]
			}
			g.moved = g.moved || p == nil || !p.Wrote(g.name, o.At)
		}
	})
}

func (gs *groups) translateAll(ctx context.Context, topics map[string]*topic, all []*group) error {
	known := map[sourceOffset]int64{}
	for _, g := range all {
		for i := range g.offsets {
			o := &g.offsets[i]
			key := sourceOffset{topics[o.partition.Topic].partition(o.partition), o.source.At}
			if key.partition == nil {
				continue
			}
			translated, ok := gs.known[key]
			if !ok {
				var err error
				if translated, ok, err = gs.log.Translate(ctx, o.partition, o.source.At); err != nil {
					return err
				}
			}
			if ok {
				o.translated = translated
			}
			if ok && translated < key.partition.End { // the next record may follow a gap
				known[key] = translated
			}
		}
	}
	gs.known = known
	return nil
}

func listGroups(ctx context.Context, c *cluster.Cluster) (listed kadm.ListedGroups, err error) {
	err = c.Retry(ctx, func() (err error) {
		listed, err = c.Admin.ListGroups(ctx)
		return err
	})
	return listed, err
}

// withMembers reports which of the named groups have members.
func withMembers(ctx context.Context, c *cluster.Cluster, listed kadm.ListedGroups, names []string) (map[string]bool, error) {
	inUse := func(state string) bool { return state != "Empty" && state != "Dead" }
	found := map[string]bool{}
	var unknown []string // brokers before Kafka 2.6 list no states
	for _, name := range names {
		if g, exists := listed[name]; g.State != "" {
			found[name] = inUse(g.State)
		} else if exists {
			unknown = append(unknown, name)
		}
	}
	for chunk := range slices.Chunk(unknown, groupsPerRequest) {
		if err := c.Retry(ctx, func() error {
			described, err := c.Admin.DescribeGroups(ctx, chunk...)
			for _, name := range chunk {
				found[name] = inUse(described[name].State)
			}
			return cmp.Or(err, described.Error())
		}); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// names returns the selected groups that are listed, in __consumer_offsets or named in full.
func (gs *groups) names(ctx context.Context, s *survey) ([]string, error) {
	if err := gs.scanOffsetsTopic(ctx, gs.source, s.source.Topics[offsetsTopic]); fatal(ctx, err) {
		return nil, err
	} else if err != nil {
		gs.findings.add(Warning, "groups", "%s cannot be read, so groups without members may be missed; name them with --groups: %v", offsetsTopic, errors.Unwrap(err))
	}
	names := slices.AppendSeq(gs.listed.Groups(), maps.Keys(gs.seen))
	for _, pattern := range unmatched(s.scope.ExcludeGroups, names) {
		gs.findings.add(Warning, "groups", "the exclusion %q matches no group", pattern)
	}
	for _, pattern := range s.scope.Groups {
		if !strings.Contains(pattern, "*") {
			names = append(names, pattern)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !s.scope.group(name) }), nil
}

const offsetsTopic = "__consumer_offsets"

// scanOffsetsTopic finds the groups that a gateway with the memory coordinator does not list. Its
// __consumer_offsets has one partition. Kafka's has many and can be large, but Kafka lists all groups.
func (gs *groups) scanOffsetsTopic(ctx context.Context, c *cluster.Cluster, topic cluster.Topic) error {
	if len(topic.Leaders) != 1 {
		return nil
	}
	gs.position.Partition = topic.Partitions()[0]
	bounds, err := c.Bounds(ctx, topic.Partitions())
	if err != nil {
		return err
	}
	b := bounds[gs.position.Partition]
	if gs.position.Offset < b.Start || gs.position.Offset > b.End {
		gs.position.Offset = b.Start
	}
	if err := c.Scan(ctx, gs.position, b.End, cluster.Uncommitted, func(r *cluster.Record) bool {
		var key kmsg.OffsetCommitKey
		if len(r.Key) >= 2 && binary.BigEndian.Uint16(r.Key) <= 1 && key.ReadFrom(r.Key) == nil {
			gs.seen[key.Group] = true
		}
		return true
	}); err != nil {
		return err
	}
	gs.position.Offset = b.End
	return nil
}

// groupsPerRequest bounds the size of OffsetFetch responses.
const groupsPerRequest = 200

// fetchOffsets returns the committed offsets of groups. It reports and omits those that are refused.
func (gs *groups) fetchOffsets(ctx context.Context, c *cluster.Cluster, names []string) (map[string]kadm.OffsetResponses, error) {
	all := map[string]kadm.OffsetResponses{}
	accept := func(name string, offsets kadm.OffsetResponses, err error) error {
		switch err = cmp.Or(err, offsets.Error()); {
		case err == nil || errors.Is(err, kerr.GroupIDNotFound):
			if c == gs.target || !isShare(gs.listed[name]) {
				offsets.DeleteFunc(func(o kadm.OffsetResponse) bool { return o.At < 0 })
			}
			all[name] = offsets
		case cluster.Temporary(err) || ctx.Err() != nil:
			return err
		default:
			gs.findings.update(c.Name, Finding{Error, groupPrefix + name, fmt.Sprintf("its offsets on the %s cannot be read: %v; --exclude-groups leaves it out",
				c.Name, needing(err, "DESCRIBE on the group"))})
		}
		return nil
	}
	var consumers []string
	for _, name := range names {
		if !isShare(gs.listed[name]) {
			consumers = append(consumers, name)
		} else if err := c.Retry(ctx, func() error {
			offsets, err := startOffsets(ctx, c, name)
			return accept(name, offsets, err)
		}); err != nil {
			return nil, err
		}
	}
	for chunk := range slices.Chunk(consumers, groupsPerRequest) {
		if err := c.Retry(ctx, func() (err error) {
			for name, got := range c.Admin.FetchManyOffsets(ctx, chunk...) {
				err = cmp.Or(accept(name, got.Fetched, got.Err), err)
			}
			return err
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}
