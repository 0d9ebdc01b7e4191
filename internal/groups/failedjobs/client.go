package failedjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// waitForWorkers is the pause after a step that could retry nothing.
const waitForWorkers = 250 * time.Millisecond

// ErrUnsupported is the error of a Client whose server is Kafka or an older gateway.
var ErrUnsupported = errors.New("the server cannot list or retry failed jobs; that needs a newer gateway")

// Client is a [Source] that sends requests. It can also change jobs. An error of the server wraps a *kerr.Error.
type Client struct{ Requestor kmsg.Requestor }

// PartitionCounts are the counts of one partition.
type PartitionCounts struct {
	Topic     string
	Partition int32
	Counts
}

// Counts returns a group's counts for each partition that it has begun to read, sorted by topic and partition. It
// takes one request, and the server reads only the dead letters that are new to it.
func (c Client) Counts(ctx context.Context, group string) (all []PartitionCounts, _ error) {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	DetailsTag.Set(&g.UnknownTags, Details{Counts: true})
	described, err := c.describe(ctx, g)
	if err != nil {
		return nil, err
	}
	if _, err := required(DetailsTag, &described.UnknownTags); err != nil {
		return nil, err
	}
	for _, t := range described.Topics {
		for _, p := range t.Partitions {
			if err := errorOf(p.ErrorCode, p.ErrorMessage); err != nil {
				return nil, fmt.Errorf("%s/%d: %w", t.Topic, p.Partition, err)
			}
			counts, err := required(CountsTag, &p.UnknownTags)
			if err != nil {
				return nil, err
			}
			all = append(all, PartitionCounts{t.Topic, p.Partition, counts})
		}
	}
	return all, nil
}

// TopicsOf returns the topics of the result of [Client.Counts].
func TopicsOf(counts []PartitionCounts) (topics []string) {
	for _, p := range counts {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}

// QueryJobs implements [Source].
func (c Client) QueryJobs(ctx context.Context, group, topic string, q Query) (Report, error) {
	t := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: topic}
	QueryTag.Set(&t.UnknownTags, q)
	described, err := c.describe(ctx, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{t}})
	if err != nil {
		return Report{}, err
	}
	if len(described.Topics) != 1 {
		return Report{}, ErrUnsupported
	}
	return required(ReportTag, &described.Topics[0].UnknownTags)
}

func (c Client) describe(ctx context.Context, g kmsg.DescribeShareGroupOffsetsRequestGroup) (*kmsg.DescribeShareGroupOffsetsResponseGroup, error) {
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
	resp, err := req.RequestWith(ctx, c.Requestor)
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, errors.New("the response lacks the group")
	}
	return &resp.Groups[0], errorOf(resp.Groups[0].ErrorCode, resp.Groups[0].ErrorMessage)
}

// Progress is how far [Client.Apply] has come.
type Progress struct {
	Tally
	// Waiting is as in Step.
	Waiting bool
}

// Apply retries or drops the selected jobs, while the group's workers keep running. It calls progress after each step,
// and stops early if that returns false. It returns what has been done, even with an error.
//
// A retry reopens at most PageSize jobs of a partition at a time, and then waits until workers have taken them. After an
// interruption, another call continues with the jobs that are left.
func (c Client) Apply(ctx context.Context, group string, action Action, s Selection, progress func(Progress) bool) (done Tally, _ error) {
	for _, topic := range s.topics {
		for next := new(Cursor); next != nil; {
			step, err := c.change(ctx, group, topic, Change{Action: action, Job: s.job, Cursor: *next})
			if err != nil {
				return done, err
			}
			done, next = done.Plus(step.Tally), step.Next
			if !progress(Progress{done, step.Waiting}) {
				return done, nil
			}
			if step.Waiting {
				if err := backoff.Sleep(ctx, waitForWorkers); err != nil {
					return done, err
				}
			}
		}
	}
	return done, nil
}

func (c Client) change(ctx context.Context, group, topic string, change Change) (Step, error) {
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
	ChangeTag.Set(&t.UnknownTags, change)
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{t}}
	resp, err := req.RequestWith(ctx, c.Requestor)
	switch {
	case err != nil:
		return Step{}, err
	case resp.ErrorCode == kerr.NonEmptyGroup.Code: // the server has taken the request for a reset
		return Step{}, ErrUnsupported
	case resp.ErrorCode != 0:
		return Step{}, errorOf(resp.ErrorCode, resp.ErrorMessage)
	case len(resp.Topics) != 1:
		return Step{}, ErrUnsupported
	}
	return required(StepTag, &resp.Topics[0].UnknownTags)
}

// required returns the value of a field that only an older server leaves out.
func required[T any](tag Tag[T], tags *kmsg.Tags) (value T, _ error) {
	found, err := tag.In(tags)
	switch {
	case err != nil:
		return value, err
	case found == nil:
		return value, ErrUnsupported
	}
	return *found, nil
}

// serverError is an error code with the server's own message.
type serverError struct {
	code    error
	message string
}

func (e serverError) Error() string { return e.message }
func (e serverError) Unwrap() error { return e.code }

func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" {
		return err
	}
	return serverError{err, *message}
}
