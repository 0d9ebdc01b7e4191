package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/groupapi"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/reset"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// maxReset is the most partitions that one reset previews.
const maxReset = maxBounds

// groupActions loads the forms that move a group's offsets, or delete it.
type groupActions struct {
	store  Store
	groups groupReader
}

func (ga groupActions) loadGroup(ctx context.Context, r *http.Request, p *actionPage) (err error) {
	p.Group, p.Reset.positions, err = ga.groups.describeGroup(ctx, r)
	return err
}

func (ga groupActions) loadDelete(ctx context.Context, r *http.Request, p *actionPage) error {
	err := ga.loadGroup(ctx, r, p)
	stored := slices.DeleteFunc(p.Reset.positions, func(row offsetRow) bool { return row.Offset < 0 })
	p.Reset.Topics = topicsOf(stored)
	p.Basis.addPositions(p.Group, stored)
	if err != nil {
		return err
	}
	if refusal := groupapi.CheckDeletion(ctx, ga.groups.shares, p.Name); errors.Is(refusal, coordinator.ErrFailedJobs) {
		p.Problem = refusal
	} else if failed := failuresIn(stored); failed.OpenLetters < 0 {
		p.DroppedJobs = -1
	} else {
		p.DroppedJobs = failed.Kept + failed.OpenLetters // those of a mirror
	}
	return nil
}

// topicsOf returns the topics of sorted positions, without those that were deleted.
func topicsOf(positions []offsetRow) (topics []string) {
	for _, row := range positions {
		if row.Topic != "" {
			topics = append(topics, row.Topic)
		}
	}
	return slices.Compact(topics)
}

func (p *actionPage) deleteGroup(ctx context.Context, client kmsg.Requestor) error {
	if err := p.confirm(); err != nil {
		return err
	}
	resp, err := (&kmsg.DeleteGroupsRequest{Version: 3, Groups: []string{p.Name}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return resultOf(resp.Groups, func(g kmsg.DeleteGroupsResponseGroup) (int16, *string) { return g.ErrorCode, g.ErrorMessage })
}

// resetPlan is the preview of a reset. Its form submits the new offsets of its rows, so that
// exactly these are committed, even if records have arrived since.
type resetPlan struct {
	positions []offsetRow
	Topics    []string   // to choose from
	Denied    int        // how many other topics the user may describe, but not reset
	Choice    url.Values // the fields of the preview's form, which stay in the URL when the reset is posted
	Rows      []reset.Step
	Effect    *failedjobs.ResetEffect // only for a share group
	skippedIn backend.Partition       // only for a skip
}

func (ga groupActions) loadReset(ctx context.Context, r *http.Request, p *actionPage) error {
	if err := ga.loadGroup(ctx, r, p); err != nil {
		return err
	}
	p.Reset.Choice = r.URL.Query()
	allowed := readable(ctx, p.Reset.positions)
	p.Reset.Topics = topicsOf(allowed)
	p.Reset.Denied = len(topicsOf(p.Reset.positions)) - len(p.Reset.Topics)
	if p.Reset.Choice.Has("to") {
		p.Reset.Rows, p.Problem = ga.previewReset(ctx, p, allowed)
	}
	p.Reset.Effect = ga.resetEffect(ctx, p)
	return nil
}

// resetFields are the fields that choose what a reset previews.
var resetFields = []string{"topic", "partition", "to", "value"}

// asksForPreview reports whether the post of a reset's form needs a new preview instead: the user has asked for one, or has
// changed the fields since the preview in the URL. A script posts only the offsets.
func asksForPreview(previewed, posted url.Values) bool {
	changed := func(field string) bool { return posted.Has(field) && posted.Get(field) != previewed.Get(field) }
	return posted.Has("preview") || slices.ContainsFunc(resetFields, changed)
}

// previewOf leads to the preview for the fields of a post.
func previewOf(group string, posted url.Values) redirect {
	query := url.Values{"name": {group}}
	for _, field := range resetFields {
		query.Set(field, posted.Get(field))
	}
	if !posted.Has("preview") {
		query.Set("changed", "1")
	}
	return redirect(Root + resetPath + "?" + query.Encode())
}

// readable returns the positions in the topics that the user may read, as any change of a group requires.
func readable(ctx context.Context, positions []offsetRow) []offsetRow {
	return slices.DeleteFunc(slices.Clone(positions), func(row offsetRow) bool { return !viewer.May(ctx, read, viewer.Topic(row.Topic)) })
}

func (ga groupActions) previewReset(ctx context.Context, p *actionPage, positions []offsetRow) ([]reset.Step, error) {
	form := p.Reset.Choice
	target, err := resetTarget(form.Get("to"), strings.TrimSpace(form.Get("value")))
	if err != nil {
		return nil, err
	}
	chosen, err := choosePartitions(positions, form)
	if form.Get("to") == "shift" && form.Get("partition") == "" { // a partition without an offset has nothing to shift
		chosen = slices.DeleteFunc(chosen, func(row offsetRow) bool { return row.Offset < 0 })
	}
	p.Basis.addPositions(p.Group, chosen)
	if err != nil {
		return nil, err
	}
	return ga.planReset(ctx, chosen, target)
}

// choosePartitions returns the positions that the fields topic and partition select. The latter is a
// list such as 0,2. An empty field selects all.
func choosePartitions(positions []offsetRow, form url.Values) (chosen []offsetRow, _ error) {
	positions = slices.DeleteFunc(slices.Clone(positions), func(row offsetRow) bool {
		deleted := row.Topic == ""
		notSelected := form.Get("topic") != "" && row.Topic != form.Get("topic")
		return deleted || notSelected
	})
	if strings.TrimSpace(form.Get("partition")) == "" || len(positions) == 0 {
		return positions, nil
	}
	topic := positions[0].Topic
	if topic != positions[len(positions)-1].Topic {
		return nil, errors.New("partitions: choose their topic too")
	}
	for field := range strings.SplitSeq(form.Get("partition"), ",") {
		index, err := parse.Int(field, 32)
		named := func(row offsetRow) bool { return int64(row.Partition.Index) == index }
		switch at := slices.IndexFunc(positions, named); {
		case err != nil:
			return nil, fmt.Errorf("partitions: %w", err)
		case at < 0:
			return nil, fmt.Errorf("partitions: the group has no partition %d of %s", index, topic)
		case !slices.ContainsFunc(chosen, named):
			chosen = append(chosen, positions[at])
		}
	}
	return chosen, nil
}

func resetTarget(to, value string) (reset.Target, error) {
	switch to {
	case "earliest", "latest":
		if value != "" {
			return reset.Target{}, fmt.Errorf("the %s offset takes no value", to)
		} else if to == "earliest" {
			return reset.ToEarliest(), nil
		}
		return reset.ToLatest(), nil
	case "offset":
		offset, err := parseOffset(value)
		return reset.ToOffset(offset), err
	case "time":
		at, err := parse.Time(value)
		return reset.ToTime(at), err
	case "shift":
		by, err := parse.Int(value, 64)
		return reset.ShiftBy(by), err
	}
	return reset.Target{}, fmt.Errorf("%q is not a position to reset to", to)
}

// planReset looks up the chosen partitions, and computes the new offset of each.
func (ga groupActions) planReset(ctx context.Context, chosen []offsetRow, target reset.Target) ([]reset.Step, error) {
	if len(chosen) == 0 {
		return nil, errors.New("the group has no offsets to reset")
	} else if len(chosen) > maxReset {
		return nil, fmt.Errorf("a reset is limited to %d partitions; choose a topic, or use the command groups reset", maxReset)
	}
	partitions := make([]reset.Partition, len(chosen))
	err := each(ctx, len(chosen), func(ctx context.Context, i int) error {
		row := chosen[i]
		bounds, err := ga.store.Bounds(ctx, row.Partition)
		partitions[i] = reset.Partition{Topic: row.Topic, Index: row.Partition.Index, Committed: row.Offset, Start: bounds.Start, End: bounds.End}
		if err == nil && target.Time != nil {
			partitions[i].AtTime, err = offsetAt(ctx, ga.store, row.Partition, target.Time.UnixMilli(), bounds.End)
		}
		return inPartition(row.Topic, row.Partition.Index, err)
	})
	if err != nil {
		return nil, err
	}
	return target.Plan(partitions)
}

// loadSkip plans a reset to just after the record that the URL names. A group with members cannot be reset, but it
// gets a preview too, so that the user sees the effect before stopping the members.
func (ga groupActions) loadSkip(ctx context.Context, r *http.Request, p *actionPage) error {
	if err := ga.loadGroup(ctx, r, p); err != nil {
		return err
	}
	query := r.URL.Query()
	offset, err := parseOffset(query.Get("offset"))
	chosen, _ := choosePartitions(p.Reset.positions, query)
	if err != nil || len(chosen) != 1 {
		return &missing{"The URL does not name an offset in one of the group's partitions."}
	}
	p.Reset.skippedIn = chosen[0].Partition
	p.Basis.addPositions(p.Group, chosen)
	p.Reset.Rows, p.Problem = ga.planReset(ctx, chosen, reset.Past(offset))
	p.Reset.Effect = ga.resetEffect(ctx, p)
	return nil
}

// Skipped returns the offset that a skip is for, and the number of unread offsets before it that are skipped too.
func (p resetPlan) Skipped() (s struct{ Offset, Others int64 }) {
	step := p.Rows[0]
	s.Offset = step.New - 1
	s.Others = s.Offset - max(step.Committed, step.Start)
	return s
}

// skipRecord runs only if loadSkip has set no Problem, so the plan has exactly one row.
func (p *actionPage) skipRecord(ctx context.Context, client kmsg.Requestor) error {
	step := p.Reset.Rows[0]
	p.Form.Set("offsets", fmt.Sprintln(step.Topic, step.Index, step.New))
	p.noteRecord(p.Reset.skippedIn, step.New-1)
	return p.resetOffsets(ctx, client)
}

// previewedCommit parses the field with a line "TOPIC PARTITION OFFSET" for each row of the preview.
func (p *actionPage) previewedCommit() (req *kmsg.OffsetCommitRequest, partitions int, _ error) {
	req = kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = 9, p.Name
	for line := range strings.Lines(p.Form.Get("offsets")) {
		topic, commit := "", kmsg.NewOffsetCommitRequestTopicPartition()
		if _, err := fmt.Sscanln(line, &topic, &commit.Partition, &commit.Offset); err != nil || commit.Offset < 0 {
			return nil, 0, fmt.Errorf("%q is not a row of a preview", line)
		}
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions, partitions = append(last.Partitions, commit), partitions+1
	}
	if partitions == 0 {
		return nil, 0, errors.New("preview the reset first")
	}
	return req, partitions, nil
}

func (p *actionPage) resetOffsets(ctx context.Context, client kmsg.Requestor) error {
	req, partitions, err := p.previewedCommit()
	if err != nil {
		return err
	}
	send := commitOffsets
	if p.Group.isShare() {
		send = alterShareOffsets
	}
	var results tally
	err = send(ctx, client, req, func(topic string, index int32, code int16) {
		var message *string
		if code == kerr.UnknownMemberID.Code {
			message = new("The group has members. Stop them first.")
		}
		results.add(topic, index, kafkaError(code, message))
	})
	p.outcome.Set(outcomeDone, fmt.Sprint(results.done))
	return cmp.Or(err, results.check(partitions, "reset"))
}

// partitionResult receives the error code of each partition in a response.
type partitionResult func(topic string, index int32, code int16)

func commitOffsets(ctx context.Context, client kmsg.Requestor, req *kmsg.OffsetCommitRequest, result partitionResult) error {
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			result(t.Topic, p.Partition, p.ErrorCode)
		}
	}
	return nil
}

// alterShareOffsets sets the offsets of a commit as the start offsets of a share group.
func alterShareOffsets(ctx context.Context, client kmsg.Requestor, commit *kmsg.OffsetCommitRequest, result partitionResult) error {
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: commit.Group, Topics: make([]kmsg.AlterShareGroupOffsetsRequestTopic, len(commit.Topics))}
	for i, t := range commit.Topics {
		req.Topics[i].Topic = t.Topic
		for _, p := range t.Partitions {
			req.Topics[i].Partitions = append(req.Topics[i].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p.Partition, StartOffset: p.Offset})
		}
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			result(t.Topic, p.Partition, p.ErrorCode)
		}
	}
	return kafkaError(resp.ErrorCode, resp.ErrorMessage)
}
