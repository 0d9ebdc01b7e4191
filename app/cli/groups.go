package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// groups returns the "groups" command, which only holds subcommands.
func groups(o *options) *cobra.Command {
	return family("groups", "List, describe, configure, reset and delete groups",
		groupsList(o), groupsDescribe(o), groupsReset(o), groupsDelete(o), groupsForget(o), groupsConfigs(o), groupsAlter(o))
}

// groupRow is a group in a list.
type groupRow struct {
	Group        string `json:"group"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	State        string `json:"state"`
}

type groupRows []groupRow

func (rows groupRows) table(t *table) {
	t.row("GROUP", "TYPE", "PROTOCOL", "STATE")
	for _, r := range rows {
		t.row(r.Group, r.Type, r.ProtocolType, r.State)
	}
}

var groupStates = []string{"Unknown", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"}

func groupsList(o *options) *cobra.Command {
	var states []string
	c := &cobra.Command{Use: "list", Short: "List all groups", Args: none,
		Example: "  kafka-gateway groups list --state Stable,Empty",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (_ result, err error) {
			for i := range states { // a broker lists nothing for a state that is misspelled
				if states[i], err = parse.Enum(states[i], groupStates...); err != nil {
					return nil, UsageError{fmt.Errorf("--state: %w", err)}
				}
			}
			found, err := admin.ListGroups(ctx, states...)
			rows := groupRows{}
			for _, g := range found.Sorted() {
				rows = append(rows, groupRow{g.Group, g.GroupType, g.ProtocolType, g.State})
			}
			// A gateway with groups.coordinator set to memory deletes a group when its last member leaves.
			// Add a note that such groups are not listed.
			if inMemory, _ := usesMemoryCoordinator(ctx, admin); inMemory && (len(states) == 0 || slices.Contains(states, "Empty")) {
				return resultWithNote{rows, stoppedGroupsNote}, err
			}
			return rows, err
		})}
	c.Flags().StringSliceVar(&states, "state", nil, "list only groups in these states, such as Stable,Empty")
	return c
}

// groupDetails is the detailed description of a group.
type groupDetails struct {
	Group        string      `json:"group"`
	State        string      `json:"state"`
	ProtocolType string      `json:"protocol_type"`
	Protocol     string      `json:"protocol"`
	Type         string      `json:"type,omitempty"`  // empty for a classic group
	Epoch        int32       `json:"epoch,omitempty"` // omitted for a classic group
	Members      []memberRow `json:"members"`
	Offsets      []lagRow    `json:"offsets"`
	Lag          int64       `json:"lag"` // the sum over all partitions with a known lag
}

type memberRow struct {
	Member   string   `json:"member"`
	Instance string   `json:"instance,omitempty"`
	Client   string   `json:"client"`
	Host     string   `json:"host"`
	Assigned []string `json:"assigned"`               // topic/partition
	Active   []string `json:"active_tasks,omitempty"` // in a streams group
	Standby  []string `json:"standby_tasks,omitempty"`
}

type lagRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // −1: no committed offset
	Start     int64  `json:"start"`     // −1: unknown
	End       int64  `json:"end"`       // −1: unknown
	Lag       int64  `json:"lag"`       // −1: unknown
	Member    string `json:"member,omitempty"`
	Error     string `json:"error,omitempty"`
	failed    bool   // the lag is unknown because of an error that fails the command
}

// setError records why a partition's lag is unknown. A deleted topic does not fail the command.
func (l *lagRow) setError(err error) {
	l.Error = simplifyError(err).Error()
	l.failed = errors.As(err, new(*kerr.Error)) && !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID)
}

type groupDetailsList []groupDetails

func (all groupDetailsList) table(t *table) {
	for i, g := range all {
		if i > 0 {
			t.gap()
		}
		t.row("group", g.Group)
		t.row("state", g.State)
		t.row("protocol", strings.Trim(g.ProtocolType+"/"+g.Protocol, "/"))
		if g.Type != "" {
			t.row("type", g.Type)
			t.row("epoch", g.Epoch)
		}
		t.row("lag", g.Lag)
		if len(g.Members) > 0 {
			t.gap()
			g.memberTable(t)
		}
		if len(g.Offsets) > 0 {
			t.gap()
			t.row("TOPIC", "PARTITION", "COMMITTED", "START", "END", "LAG", "MEMBER")
			for _, l := range g.Offsets {
				t.row(l.Topic, l.Partition, formatNumber(l.Committed), formatNumber(l.Start), formatNumber(l.End), formatNumber(l.Lag), l.Member)
			}
		}
	}
}

func (g *groupDetails) memberTable(t *table) {
	columns := 5 // all but ACTIVE and STANDBY
	if g.Type == "streams" {
		columns += 2
	}
	t.row([]any{"MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNED", "ACTIVE", "STANDBY"}[:columns]...)
	for _, m := range g.Members {
		t.row([]any{
			m.Member, m.Instance, m.Client, m.Host, strings.Join(m.Assigned, " "), strings.Join(m.Active, " "), strings.Join(m.Standby, " "),
		}[:columns]...)
	}
}

func groupsDescribe(o *options) *cobra.Command {
	all := false
	c := &cobra.Command{Use: "describe GROUP...", Short: "Show the state, members, committed offsets and lag of groups",
		Example:    "  kafka-gateway groups describe billing\n  kafka-gateway groups describe --all --json",
		SuggestFor: []string{"lag"}}
	c.Args = func(c *cobra.Command, args []string) error {
		if all {
			return none(c, args) // rejects any argument
		}
		return requireNames("group, or --all")(c, args)
	}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if all {
			return o.describeAllGroups(ctx, admin)
		}
		return describeGroups(ctx, admin, args)
	})
	c.Flags().BoolVar(&all, "all", false, "describe all groups, including stopped ones")
	return c
}

// describeGroups describes the named groups, of any type, with their lag. It returns the groups
// that it could describe together with the errors of the others.
func describeGroups(ctx context.Context, admin adminClient, names []string) (result, error) {
	if len(names) == 0 { // kadm would take an empty list to mean all groups
		return groupDetailsList{}, nil
	}
	lags, err := admin.Lag(ctx, names...)
	if err != nil {
		return nil, err
	}
	details, failures := groupDetailsList{}, error(nil)
	for _, g := range lags.Sorted() {
		if noClassicGroup(g) {
			// Try the APIs for consumer, share and streams groups.
			switch found, err := describeByType(ctx, admin, g.Group); {
			case found != nil:
				details = append(details, *found)
				continue
			case err != nil:
				g.DescribeErr = err
			default:
				g = withCommittedOffsets(ctx, admin, g)
			}
		}
		if err := cmp.Or(g.DescribeErr, g.FetchErr); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", g.Group, simplifyError(err)))
			continue
		}
		details = append(details, describeClassicGroup(g))
	}
	for _, g := range details {
		if i := slices.IndexFunc(g.Offsets, func(l lagRow) bool { return l.failed }); i >= 0 {
			failures = errors.Join(failures, fmt.Errorf("%s: the lag is incomplete: %s: %s", g.Group, g.Offsets[i].name(), g.Offsets[i].Error))
		}
	}
	return details, failures
}

// noClassicGroup reports whether the coordinator has no classic group of that name.
func noClassicGroup(g kadm.DescribedGroupLag) bool {
	return errors.Is(g.DescribeErr, kerr.GroupIDNotFound) || g.DescribeErr == nil && g.State == "Dead"
}

// withCommittedOffsets builds the description of a group from its committed offsets alone. It is
// for groups that the coordinator does not know: with groups.coordinator set to memory, only the
// offsets remain after the last member leaves. Without offsets, it sets the error GROUP_ID_NOT_FOUND.
func withCommittedOffsets(ctx context.Context, admin adminClient, g kadm.DescribedGroupLag) kadm.DescribedGroupLag {
	committed, err := admin.FetchOffsets(ctx, g.Group)
	if err != nil || len(committed) == 0 {
		g.DescribeErr = cmp.Or[error](err, kerr.GroupIDNotFound)
		return g
	}
	starts, ends, err := offsetBounds(ctx, admin, committed.Partitions().Topics())
	if err != nil {
		g.DescribeErr = err
		return g
	}
	g.DescribeErr, g.State = nil, noMembers
	g.Lag = kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{Group: g.Group, State: "Empty"}, committed, starts, ends)
	return g
}

// noMembers is the state shown for a group that has only committed offsets.
const noMembers = "no members"

// describeClassicGroup converts kadm's description of a classic group to the command's output.
func describeClassicGroup(g kadm.DescribedGroupLag) groupDetails {
	details := groupDetails{
		Group: g.Group, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol,
		Members: []memberRow{}, Offsets: []lagRow{},
	}
	for _, m := range g.Members {
		row := memberRow{Member: m.MemberID, Instance: orEmpty(m.InstanceID), Client: m.ClientID, Host: m.ClientHost, Assigned: []string{}}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, topic := range assigned.Topics {
				for _, p := range topic.Partitions {
					row.Assigned = append(row.Assigned, fmt.Sprintf("%s/%d", topic.Topic, p))
				}
			}
		}
		details.Members = append(details.Members, row)
	}
	for _, l := range g.Lag.Sorted() {
		row := lagRow{Topic: l.Topic, Partition: l.Partition, Committed: l.Commit.At, Start: -1, End: -1, Lag: l.Lag}
		if l.Start.Err == nil {
			row.Start = l.Start.Offset
		}
		if l.End.Err == nil {
			row.End = l.End.Offset
		}
		if l.Member != nil {
			row.Member = l.Member.MemberID
		}
		if l.Err != nil {
			row.setError(l.Err)
		}
		details.Lag += max(l.Lag, 0)
		details.Offsets = append(details.Offsets, row)
	}
	return details
}

func groupsDelete(o *options) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{Use: "delete GROUP...", Short: "Delete groups that have no members, with their committed offsets", Args: requireNames("group"),
		Example: "  kafka-gateway groups delete billing --dry-run",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
			if dryRun {
				return planGroupDeletion(ctx, admin, args)
			}
			// Delete one group at a time: if one of several is denied, kadm does not report which ones were
			// deleted.
			responses := kadm.DeleteGroupResponses{}
			err := requestOneByOne(ctx, args, admin.DeleteGroups,
				func(one kadm.DeleteGroupResponses) { maps.Copy(responses, one) },
				func(group string, err error) { responses[group] = kadm.DeleteGroupResponse{Group: group, Err: err} })
			if err != nil {
				return nil, err
			}
			var report changeReport
			for _, response := range responses.Sorted() {
				report.add(response.Group, "deleted", withMessage(response.Err, response.ErrMessage))
			}
			return report.resultAndErrors()
		})}
	addDryRun(c, &dryRun)
	return c
}

// groupsForget returns the "groups forget" command, which deletes a group's offsets (OffsetDelete).
func groupsForget(o *options) *cobra.Command {
	var topicArgs []string
	var dryRun bool
	c := &cobra.Command{Use: "forget GROUP --topic TOPIC", Short: "Delete a group's committed offsets for the given topics", Args: requireOneName("group"),
		Example:    "  kafka-gateway groups forget billing --topic orders",
		SuggestFor: []string{"offset-delete", "delete-offsets"},
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
			if len(topicArgs) == 0 {
				return nil, UsageError{errors.New("groups forget needs --topic")}
			}
			// For a share group, committed holds its start offsets.
			committed, isShareGroup, err := groupOffsets(ctx, admin, args[0])
			if err != nil {
				return nil, err
			}
			if isShareGroup && !slices.Equal(topicArgs, topicsOf(topicArgs)) {
				return nil, fmt.Errorf("%s is a share group, whose offsets can be deleted only for whole topics", args[0])
			}
			chosen, err := parsePartitions(topicArgs, func(topic string) []int32 { return slices.Collect(maps.Keys(committed[topic])) })
			if err != nil {
				return nil, err
			}
			if dryRun {
				return forgetResult(chosen, func(topic string, p int32) (string, error) {
					return fmt.Sprintf("offset %d would be forgotten", committed[topic][p].At), nil
				})
			}
			if isShareGroup {
				return forgetShareOffsets(ctx, admin, args[0], chosen.Topics())
			}
			responses, err := admin.DeleteOffsets(ctx, args[0], chosen)
			if err != nil {
				return nil, addNamesIfDenied(err, args[0])
			}
			return forgetResult(chosen, func(topic string, p int32) (string, error) {
				if partitionErr, responded := responses.Lookup(topic, p); responded {
					return "forgotten", partitionErr
				}
				return "", errors.New("no response")
			})
		})}
	c.Flags().StringArrayVarP(&topicArgs, "topic", "t", nil, "topic whose offsets to delete, as TOPIC or TOPIC:0,1,2 for specific partitions; may be repeated")
	addDryRun(c, &dryRun)
	return c
}

// forgetResult builds the output of "groups forget". It calls outcome for each chosen partition to get
// its result text or error.
func forgetResult(chosen kadm.TopicsSet, outcome func(topic string, partition int32) (string, error)) (result, error) {
	var report changeReport
	for _, topic := range chosen.Sorted() {
		if len(topic.Partitions) == 0 {
			report.add(topic.Topic, "nothing was committed", nil)
		}
		for _, p := range topic.Partitions {
			result, err := outcome(topic.Topic, p)
			report.add(fmt.Sprintf("%s/%d", topic.Topic, p), result, err)
		}
	}
	return report.resultAndErrors()
}
