package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// groups returns the "groups" command, which only holds subcommands.
func groups(o *options) *cobra.Command {
	return family("groups", "List, describe, reset and delete groups; retry failed jobs",
		groupsList(o), groupsDescribe(o), groupsReset(o), groupsDelete(o), groupsForget(o), groupsConfigs(o), groupsAlter(o),
		groupsFailed(o), groupsRetry(o), groupsDrop(o))
}

// groupRow is a group in a list.
type groupRow struct {
	Group        string `json:"group"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	State        string `json:"state"`
	Lag          int64  `json:"lag"`    // −1: unknown, or the group reads no partition
	Age          age    `json:"age_ms"` // −1: unknown
	// The age leaves out a share group's failed jobs. Other groups have no such counts.
	*failedCounts
}

type groupRows []groupRow

func (rows groupRows) table(t *table) {
	hasQueues := slices.ContainsFunc(rows, func(r groupRow) bool { return r.failedCounts != nil })
	row := func(cells []any, kept, letters string) {
		if hasQueues {
			cells = append(cells, kept, letters)
		}
		t.row(cells...)
	}
	row([]any{"GROUP", "TYPE", "PROTOCOL", "STATE", "LAG", "AGE"}, "KEPT", "DEAD-LETTERS")
	for _, r := range rows {
		failed := cmp.Or(r.failedCounts, &unknownFailures)
		row([]any{r.Group, r.Type, r.ProtocolType, r.State, formatNumber(r.Lag), r.Age}, formatNumber(failed.Kept), formatNumber(failed.OpenLetters))
	}
}

// rowOf returns the row of a listed group. What could not be read is unknown.
func (l listedLags) rowOf(g kadm.ListedGroup) groupRow {
	row := groupRow{Group: g.Group, Type: g.GroupType, ProtocolType: g.ProtocolType, State: g.State, Lag: lagIn(l.groups, g.Group), Age: unknownAge}
	failed := unknownFailures
	if i, found := slices.BinarySearchFunc(l.details, g.Group, func(d groupDetails, name string) int { return strings.Compare(d.Group, name) }); found {
		row.Age = l.details[i].Age
		if row.Lag >= 0 {
			failed = failedCounts{l.details[i].Kept, l.details[i].OpenLetters}
		}
	}
	if g.GroupType == "share" {
		row.failedCounts = &failed
	}
	return row
}

var groupStates = []string{"Unknown", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"}

func groupsList(o *options) *cobra.Command {
	var states []string
	c := &cobra.Command{Use: "list", Short: "List all groups, with their lag in records and in time", Args: none,
		Example: "  kafka-gateway groups list --state Stable,Empty",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (_ result, err error) {
			for i := range states { // a broker lists nothing for a state that is misspelled
				if states[i], err = parse.Enum(states[i], groupStates...); err != nil {
					return nil, UsageError{fmt.Errorf("--state: %w", err)}
				}
			}
			// If only some brokers fail, the groups of the others are printed together with the error.
			found, listErr := admin.ListGroups(ctx, states...)
			lags := lagsForList(ctx, admin, func(context.Context) ([]string, error) { return found.Groups(), nil })
			ageErr := addAges(ctx, admin, lags.details)
			rows := groupRows{}
			for _, g := range found.Sorted() {
				rows = append(rows, lags.rowOf(g))
			}
			noted := withAgeNote(lags.noted(rows), ageErr)
			// A gateway with groups.coordinator set to memory deletes a group when its last member leaves.
			// Add a note that such groups are not listed.
			if inMemory, _ := usesMemoryCoordinator(ctx, admin); inMemory && (len(states) == 0 || slices.Contains(states, "Empty")) {
				return resultWithNote{noted, stoppedGroupsNote}, listErr
			}
			return noted, listErr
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
	Lag          int64       `json:"lag"`            // the sum over all partitions with a known lag
	Age          age         `json:"age_ms"`         // of the oldest record that waits; −1: unknown
	Kept         int64       `json:"kept,omitempty"` // the part of a share group's lag that has failed
	// OpenLetters counts a share group's open dead letters, which are no part of its lag. It is −1 if it is unknown.
	OpenLetters int64 `json:"open_letters,omitempty"`
	// reads has the topics, the holders of their partitions, and the commits. addLag computes Offsets and Lag from it.
	reads lag.Group
}

func newGroupDetails(name string) *groupDetails {
	return &groupDetails{Group: name, Members: []memberRow{}, Offsets: []lagRow{}, reads: lag.NewGroup()}
}

// addMember adds a member with the partitions that it holds.
func (g *groupDetails) addMember(m memberRow, assigned kadm.TopicsSet) {
	m.Assigned = []string{}
	for _, topic := range assigned.Sorted() {
		g.reads.Hold(lag.Member{ID: m.Member, Client: m.Client, Host: m.Host}, topic.Topic, topic.Partitions...)
		for _, p := range topic.Partitions {
			m.Assigned = append(m.Assigned, fmt.Sprintf("%s/%d", topic.Topic, p))
		}
	}
	g.Members = append(g.Members, m)
}

type memberRow struct {
	Member   string   `json:"member"`
	Instance string   `json:"instance,omitempty"`
	Client   string   `json:"client"`
	Host     string   `json:"host"`
	Assigned []string `json:"assigned"`               // topic/partition
	Active   []string `json:"active_tasks,omitempty"` // in a streams group
	Standby  []string `json:"standby_tasks,omitempty"`
	// Awaited is the time in milliseconds for which a rebalance still waits for the member. Only a gateway reports it.
	Awaited *int64 `json:"awaited_ms,omitempty"`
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
		t.row("age", g.Age)
		if g.Kept > 0 {
			t.row("kept", g.Kept)
		}
		if g.OpenLetters != 0 {
			t.row("dead letters", formatNumber(g.OpenLetters))
		}
		if len(g.Members) > 0 {
			t.gap()
			g.memberTable(t)
		}
		if len(g.Offsets) > 0 {
			t.gap()
			t.row("TOPIC", "PARTITION", "COMMITTED", "START", "END", "LAG", "AGE", "LAST-COMMIT", "MEMBER")
			for _, l := range g.Offsets {
				t.row(l.Topic, l.Partition, formatNumber(l.Committed), formatNumber(l.Start), formatNumber(l.End), formatNumber(l.Lag), l.Age, formatAgo(l.LastCommit), l.Member)
			}
		}
	}
}

func (g *groupDetails) memberTable(t *table) {
	rebalancing := slices.ContainsFunc(g.Members, func(m memberRow) bool { return m.Awaited != nil })
	row := func(cells []any, active, standby, rebalance string) {
		if g.Type == "streams" {
			cells = append(cells, active, standby)
		}
		if rebalancing {
			cells = append(cells, rebalance)
		}
		t.row(cells...)
	}
	row([]any{"MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNED"}, "ACTIVE", "STANDBY", "REBALANCE")
	for _, m := range g.Members {
		rebalance := ""
		if m.Awaited != nil {
			rebalance = fmt.Sprintf("awaited, %v left", (time.Duration(*m.Awaited) * time.Millisecond).Round(time.Second))
		}
		row([]any{m.Member, m.Instance, m.Client, m.Host, strings.Join(m.Assigned, " ")}, strings.Join(m.Active, " "), strings.Join(m.Standby, " "), rebalance)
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
	details, failed := readGroups(ctx, admin, names)
	var failures error
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		err := failed[name]
		if len(details) == 0 && (coordinatorNotReady(err) || !errors.As(err, new(*kerr.Error))) {
			return nil, err // not about this group
		}
		failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
	}
	inParallel(len(details), func(i int) { details[i].markAwaited(ctx, admin) })
	warning, err := hiddenCommitsWarning(ctx, admin, details)
	ageErr := addAges(ctx, admin, details)
	return withAgeNote(withWarning(details, warning), ageErr), errors.Join(failures, err)
}

// groupsAtOnce is how many groups are read concurrently, so that many groups do not cost many round trips each.
const groupsAtOnce = 32

// inParallel calls do for each of n groups.
func inParallel(n int, do func(i int)) {
	var workers errgroup.Group
	workers.SetLimit(groupsAtOnce)
	for i := range n {
		workers.Go(func() error { do(i); return nil })
	}
	_ = workers.Wait()
}

// readGroups returns groups with their members and lag, sorted by name. failed has an error for each group that
// could not be read, and for each returned group whose lag is incomplete.
func readGroups(ctx context.Context, admin adminClient, names []string) (details groupDetailsList, failed map[string]error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	found, errs := make([]*groupDetails, len(names)), make([]error, len(names))
	inParallel(len(names), func(i int) { found[i], errs[i] = readGroup(ctx, admin, names[i]) })
	topics := map[string]bool{}
	for i, g := range found {
		if errs[i] == nil {
			maps.Copy(topics, g.reads.Topics)
		}
	}
	bounds, boundsErr := readLogBounds(ctx, admin, slices.Sorted(maps.Keys(topics)))
	details, failed = groupDetailsList{}, map[string]error{}
	for i, g := range found {
		if err := cmp.Or(errs[i], boundsErr); err != nil {
			failed[names[i]] = simplifyError(err)
			continue
		}
		if err := g.addLag(bounds); err != nil {
			failed[names[i]] = simplifyError(err)
			continue
		}
		details = append(details, *g)
		if err := g.lagError(); err != nil {
			failed[names[i]] = simplifyError(err)
		}
	}
	return details, failed
}

// noMembers is the state shown for a group that has only committed offsets.
const noMembers = "no members"

// readGroup returns a group's members and committed offsets. Each type of group has its own API.
func readGroup(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	for _, describe := range []func(context.Context, adminClient, string) (*groupDetails, error){
		describeClassicGroup, describeConsumerGroup, describeShareGroup, describeStreamsGroup,
	} {
		g, err := describe(ctx, admin, name)
		switch {
		case err != nil:
			return g, err
		case g == nil: // the group has another type
			continue
		case g.Type == "share": // it has no commits; describeShareGroup has read its start offsets
			return g, nil
		}
		return g, g.addCommits(ctx, admin)
	}
	// With groups.coordinator set to memory, only the offsets remain after the last member leaves.
	g := newGroupDetails(name)
	g.State = noMembers
	if err := g.addCommits(ctx, admin); err != nil {
		return g, err
	}
	if len(g.reads.Committed) == 0 {
		return g, kerr.GroupIDNotFound
	}
	return g, nil
}

// describeClassicGroup describes a classic group. It returns nil for any other group.
func describeClassicGroup(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	described, err := admin.Client.DescribeGroups(ctx, name)
	g := described[name]
	if err = cmp.Or(err, g.Err); errors.Is(err, kerr.GroupIDNotFound) || err == nil && g.State == "Dead" {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	details := newGroupDetails(name)
	details.State, details.ProtocolType, details.Protocol = g.State, g.ProtocolType, g.Protocol
	details.reads.Subscribe(g.JoinTopics()...)
	for _, m := range g.Members {
		assigned := kadm.TopicsSet{}
		if assignment, ok := m.Assigned.AsConsumer(); ok {
			for _, topic := range assignment.Topics {
				assigned.Add(topic.Topic, topic.Partitions...)
			}
		}
		details.addMember(memberRow{Member: m.MemberID, Instance: orEmpty(m.InstanceID), Client: m.ClientID, Host: m.ClientHost}, assigned)
	}
	return details, nil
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
	}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if len(topicArgs) == 0 {
			return nil, UsageError{errors.New("groups forget needs --topic")}
		}
		stored, err := groupOffsets(ctx, admin, args[0])
		if err != nil {
			return nil, err
		}
		isShareGroup := stored.isShare()
		committed := stored.of(isShareGroup)
		stored.warnOfOthers(c.ErrOrStderr(), isShareGroup)
		if isShareGroup && !slices.Equal(topicArgs, topicsOf(topicArgs)) {
			return nil, fmt.Errorf("%s is a share group, whose offsets can be deleted only for whole topics", args[0])
		}
		chosen, err := parsePartitions(topicArgs, func(topic string) []int32 { return slices.Collect(maps.Keys(committed[topic])) })
		if err != nil {
			return nil, err
		}
		if dryRun && (isShareGroup || failedjobs.IsBookmarkGroup(args[0])) {
			if _, err := previewJobsOfGroup(ctx, admin, args[0], chosen.Topics()); err != nil {
				return nil, err
			}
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
		if errors.Is(err, kerr.NonEmptyGroup) && failedjobs.IsBookmarkGroup(args[0]) {
			return nil, errFailedJobs
		}
		if err != nil {
			return nil, addNamesIfDenied(err, args[0])
		}
		return forgetResult(chosen, func(topic string, p int32) (string, error) {
			if partitionErr, responded := responses.Lookup(topic, p); responded {
				return "forgotten", partitionErr
			}
			return "", errors.New("no response")
		})
	})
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
