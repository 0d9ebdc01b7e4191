package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// maxReset is the most partitions that one reset previews.
const maxReset = maxBounds

func (c *Console) loadGroup(ctx context.Context, r *http.Request, p *actionPage) (err error) {
	p.Group, p.Reset.positions, err = c.describeGroup(ctx, r)
	p.Next = choice{Label: "Back to the group", Link: link("group", p.Name)}
	return err
}

func (p *actionPage) deleteGroup(ctx context.Context, client kmsg.Requestor) error {
	if err := p.confirm(); err != nil {
		return err
	}
	resp, err := (&kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{p.Name}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	p.Done, p.Next = "The group was deleted.", choice{Label: "Back to the groups", Link: Root + "groups"}
	return resultOf(resp.Groups, func(g kmsg.DeleteGroupsResponseGroup) (int16, *string) { return g.ErrorCode, nil })
}

// resetPlan is the preview of a reset. Its form submits the new offsets of its rows, so that
// exactly these are committed, even if records have arrived since.
type resetPlan struct {
	positions []offsetRow
	Topics    []string // to choose from
	Rows      []resetRow
}

type resetRow struct {
	offsetRow
	New int64
}

func (c *Console) loadReset(ctx context.Context, r *http.Request, p *actionPage) error {
	if err := c.loadGroup(ctx, r, p); err != nil {
		return err
	}
	if !p.Submitted {
		p.Form = r.URL.Query() // a preview changes nothing
	}
	var chosen []offsetRow
	for _, row := range p.Reset.positions {
		if row.Topic == "" { // deleted
			continue
		}
		if p.Reset.Topics = append(p.Reset.Topics, row.Topic); row.Topic == cmp.Or(p.Form.Get("topic"), row.Topic) {
			chosen = append(chosen, row)
		}
	}
	p.Reset.Topics = slices.Compact(p.Reset.Topics)
	if !p.Submitted && p.Form.Has("to") && p.Group.Members == 0 {
		p.Reset.Rows, p.Problem = c.planReset(ctx, chosen, p.Form.Get("to"), strings.TrimSpace(p.Form.Get("value")))
	}
	return nil
}

// planReset computes each partition's new offset, within the partition's bounds.
func (c *Console) planReset(ctx context.Context, chosen []offsetRow, to, value string) ([]resetRow, error) {
	target, err := c.resetTarget(to, value)
	if to == "shift" { // a partition without an offset has nothing to shift
		chosen = slices.DeleteFunc(chosen, func(row offsetRow) bool { return row.Offset < 0 })
	}
	switch {
	case err != nil:
		return nil, err
	case len(chosen) == 0:
		return nil, errors.New("the group has no offsets to reset")
	case len(chosen) > maxReset:
		return nil, fmt.Errorf("a reset is limited to %d partitions; choose a topic, or use the command groups reset", maxReset)
	}
	rows := make([]resetRow, len(chosen))
	err = each(ctx, len(rows), func(ctx context.Context, i int) error {
		row := chosen[i]
		bounds, err := c.Store.Bounds(ctx, row.Partition)
		if row.End = bounds.End; err == nil {
			var offset int64
			offset, err = target(ctx, row)
			rows[i] = resetRow{row, min(max(offset, bounds.Start), bounds.End)}
		}
		return inPartition(row.Topic, row.Partition.Index, err)
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

func (c *Console) resetTarget(to, value string) (func(context.Context, offsetRow) (int64, error), error) {
	fixed := func(offset int64) func(context.Context, offsetRow) (int64, error) {
		return func(context.Context, offsetRow) (int64, error) { return offset, nil }
	}
	switch to {
	case "earliest", "latest":
		if value != "" {
			return nil, fmt.Errorf("the %s offset takes no value", to)
		} else if to == "earliest" {
			return fixed(0), nil
		}
		return fixed(math.MaxInt64), nil
	case "offset":
		offset, err := parseOffset(value)
		return fixed(offset), err
	case "time":
		at, err := parse.Time(value)
		return func(ctx context.Context, row offsetRow) (int64, error) {
			return c.offsetAt(ctx, row.Partition, at.UnixMilli(), row.End)
		}, err
	case "shift":
		by, err := parse.Int(value, 64)
		return func(_ context.Context, row offsetRow) (int64, error) {
			return row.Offset + min(by, math.MaxInt64-row.Offset), nil
		}, err
	}
	return nil, fmt.Errorf("%q is not a position to reset to", to)
}

func inPartition(topic string, index int32, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s/%d: %w", topic, index, err)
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
	if p.Group.Type == coordinator.TypeShare {
		send = alterShareOffsets
	}
	done, failure := 0, error(nil)
	err = send(ctx, client, req, func(topic string, index int32, code int16) {
		switch code {
		case 0:
			done++
		case kerr.UnknownMemberID.Code:
			failure = kafkaError(code, new("The group has members. Stop them first."))
		default:
			failure = cmp.Or(failure, inPartition(topic, index, kafkaError(code, nil)))
		}
	})
	switch p.Done = "The offsets of " + plural(done, "partition", "partitions") + " were reset."; {
	case err != nil, done >= partitions:
		return err
	case done > 0:
		return fmt.Errorf("only %d of %d partitions were reset; %w", done, partitions, cmp.Or(failure, errNoResult))
	}
	return cmp.Or(failure, errNoResult)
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
