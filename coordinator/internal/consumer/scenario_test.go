package consumer

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/internal/test/scenariotest"
)

// TestScenarios runs the files in testdata. "config" starts a new group. "run" takes
// one event per line, and prints the responses and then the group:
//
//	<time> <member ID> <event> <key=value>...
//
//	heartbeat   epoch topics pattern owned assignor instance rack no-catalog
//	join        topics owned protocols type instance new (as a new member)
//	sync        generation assign (the leader's, as member/partitions;...) user-data
//	classic     generation (the classic Heartbeat)
//	leave       instance
//	commit      epoch partitions classic-only
//	fetch       epoch
//	topics      name=partitions; 0 deletes the topic
//	tick, restart
//
// Partitions are written as t:0,1+u:2, and "-" is an empty list. A pattern matches the
// topics that start with it. Rebalance timeouts are 20s, sessions 45s.
func TestScenarios(t *testing.T) {
	scenariotest.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &scenario{world: newWorld(t, false), t: t}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "config" {
				s.world = newWorld(t, d.HasArg("keep"))
				d.MaybeScanArgs(t, "max-members", &s.cfg.MaxMembers)
				d.MaybeScanArgs(t, "max-total-members", &s.cfg.MaxTotalMembers)
				d.MaybeScanArgs(t, "max-member-bytes", &s.cfg.MaxMemberBytes)
				d.MaybeScanArgs(t, "max-roster-bytes", &s.cfg.MaxRosterBytes)
				d.MaybeScanArgs(t, "memory-budget", &s.cfg.MemoryBudget)
				return ""
			}
			s.out.Reset()
			for line := range strings.Lines(d.Input) {
				if fields := strings.Fields(line); fields[0] != "#" {
					s.run(fields)
					s.verify()
				}
			}
			s.printGroup()
			return s.out.String()
		})
	})
}

type scenario struct {
	*world
	t       *testing.T
	out     strings.Builder
	args    map[string]string
	callers map[group.Call][2]string // member and event
}

func (s *scenario) run(fields []string) {
	at, err := time.ParseDuration(fields[0])
	require.NoError(s.t, err)
	s.now, s.args = start.Add(at), map[string]string{}
	who, event := fields[1], fields[2]
	for _, field := range fields[3:] {
		key, value, _ := strings.Cut(field, "=")
		s.args[key] = value
	}
	if s.callers == nil {
		s.callers = map[group.Call][2]string{}
	}
	call := s.call()
	s.callers[call] = [2]string{who, event}
	switch event {
	case "heartbeat":
		s.sendHeartbeat(who)
	case "fetch":
		s.print(who, event, s.g.CheckFetch(who, s.number(s.args["epoch"])).String())
	case "topics":
		for _, field := range fields[3:] {
			name, partitions, _ := strings.Cut(field, "=")
			s.setTopic(name, s.number(partitions))
		}
	case "tick":
		s.printEffects(s.g.Tick(s.now))
		s.settle()
	case "restart":
		s.restore(s.g.Snapshot())
	default:
		s.printEffects(s.step(s.classicEvent(call, strings.TrimPrefix(who, "-"), event)))
	}
}

func (s *scenario) sendHeartbeat(who string) {
	r := coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: who, Epoch: s.number(s.args["epoch"]), RebalanceTimeout: -1,
		InstanceID: s.optional("instance"), RackID: s.optional("rack"), Pattern: s.optional("pattern"), Assignor: s.optional("assignor"),
		Topics: s.list("topics"), Owned: s.partitions(s.optional("owned")),
	}
	if r.Epoch == 0 && r.Owned == nil {
		r.Owned = []coordinator.TopicPartitions{}
	}
	if r.Owned != nil && (r.Topics != nil || r.Pattern != nil) || r.Epoch == 0 {
		r.RebalanceTimeout = 20 * time.Second
	}
	if s.optional("no-catalog") == nil {
		r.Catalog = s.catalog
	}
	response, effects := s.heartbeat(r)
	s.printEffects(effects)
	text := fmt.Sprintf("epoch=%d", response.Epoch)
	if response.Code != coordinator.None {
		text = response.Code.String() + ": " + response.Message
	} else if response.Assignment != nil {
		text += " assigned=" + format(response.Assignment)
	}
	if response.Unsaved {
		text += " (after a save)"
		s.g.MarkSaved(s.g.Revision())
	}
	s.print(who, "heartbeat", text)
}

func (s *scenario) classicEvent(call group.Call, who, event string) group.Event {
	instance := s.optional("instance")
	switch event {
	case "join":
		r := coordinator.JoinRequest{
			Group: "g", MemberID: who, InstanceID: instance, SessionTimeout: 45 * time.Second, RebalanceTimeout: 20 * time.Second,
			ProtocolType: machine.ValueOr(s.optional("type"), "consumer"), RequireMemberID: s.optional("require-id") != nil,
		}
		if s.optional("new") != nil {
			r.MemberID = ""
		}
		metadata := writeMetadata(s.list("topics"), s.partitions(s.optional("owned")))
		if s.optional("malformed") != nil {
			metadata = metadata[:3]
		}
		for name := range strings.SplitSeq(machine.ValueOr(s.optional("protocols"), "range"), ",") {
			r.Protocols = append(r.Protocols, coordinator.Protocol{Name: name, Metadata: metadata})
		}
		return group.Join{Call: call, Request: r, NewID: who}
	case "sync":
		r := coordinator.SyncRequest{Group: "g", MemberID: who, Generation: s.number(s.args["generation"])}
		for entry := range strings.FieldsFuncSeq(s.args["assign"], func(r rune) bool { return r == ';' }) {
			id, partitions, _ := strings.Cut(entry, "/")
			data := writeAssignment(1, s.partitions(&partitions))
			if s.optional("user-data") != nil {
				data = append(data[:len(data)-4], 0, 0, 0, 1, 'x')
			}
			r.Assignments = append(r.Assignments, coordinator.Assignment{MemberID: id, Data: data})
		}
		return group.Sync{Call: call, Request: r}
	case "classic":
		return group.Heartbeat{Call: call, Request: coordinator.HeartbeatRequest{MemberID: who, InstanceID: instance, Generation: s.number(s.args["generation"])}}
	case "leave":
		return group.Leave{Call: call, Identities: []coordinator.Identity{{MemberID: who, InstanceID: instance}}}
	}
	require.Equal(s.t, "commit", event)
	commit := &coordinator.Commit{ClassicOnly: s.optional("classic-only") != nil}
	for _, tp := range s.partitions(s.optional("partitions")) {
		for _, index := range tp.Partitions {
			commit.Partitions = append(commit.Partitions, coordinator.Partition{Topic: tp.ID, Index: index})
		}
	}
	return group.CheckCommit{Call: call, Request: coordinator.HeartbeatRequest{MemberID: who, Generation: s.number(s.args["epoch"]), Commit: commit}}
}

func (s *scenario) optional(key string) *string {
	if value, ok := s.args[key]; ok {
		return &value
	}
	return nil
}

func (s *scenario) number(text string) int32 {
	n, err := strconv.ParseInt(text, 10, 32)
	require.NoError(s.t, err)
	return int32(n)
}

func (s *scenario) list(key string) []string {
	switch text := s.args[key]; text {
	case "":
		return nil
	case "-":
		return []string{}
	default:
		return strings.Split(text, ",")
	}
}

func (s *scenario) partitions(text *string) []coordinator.TopicPartitions {
	if text == nil {
		return nil
	}
	out := []coordinator.TopicPartitions{}
	for part := range strings.SplitSeq(*text, "+") {
		if name, indexes, ok := strings.Cut(part, ":"); ok {
			topic, _ := s.catalog.Find(name)
			tp := coordinator.TopicPartitions{ID: topic.ID, Name: name}
			for index := range strings.SplitSeq(indexes, ",") {
				tp.Partitions = append(tp.Partitions, s.number(index))
			}
			out = append(out, tp)
		}
	}
	return out
}

func (s *scenario) print(who, event, text string) {
	fmt.Fprintf(&s.out, "%v %s %s: %s\n", s.now.Sub(start), who, event, text)
}

func (s *scenario) printEffects(effects []group.Effect) {
	for _, e := range effects {
		who, event := s.callers[e.Call][0], s.callers[e.Call][1]
		text := max(e.Code, e.Join.Code, e.Sync.Code).String()
		switch {
		case e.Codes != nil:
			text = e.Codes[0].String()
		case e.Join.Generation > 0:
			text = fmt.Sprintf("generation=%d protocol=%s leader=%q", e.Join.Generation, e.Join.Protocol, e.Join.LeaderID)
		case e.Sync.ProtocolType != "":
			assigned, _, ok := readAssignment(e.Sync.Assignment)
			require.True(s.t, ok)
			text = "assigned=" + format(assigned)
		}
		s.print(who, event, text)
	}
}

func (s *scenario) printGroup() {
	if s.g.classic != nil {
		d := s.g.Describe()
		fmt.Fprintf(&s.out, "classic group: %s generation=%d members=%d\n", d.State, s.g.Generation(), len(d.Members))
		return
	}
	d := s.g.DescribeConsumer()
	fmt.Fprintf(&s.out, "consumer group: %s epoch=%d assignment-epoch=%d assignor=%s\n", d.State, d.Epoch, d.AssignmentEpoch, d.Assignor)
	for _, m := range d.Members {
		fmt.Fprintf(&s.out, "  %s epoch=%d holds=%s target=%s", m.MemberID, m.Epoch, format(m.Assignment), format(m.Target))
		if m.Classic {
			s.out.WriteString(" classic")
		}
		s.out.WriteString("\n")
	}
}
