package altersharegroupoffsets

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/shareapi"
)

// This file serves the requests of the commands groups retry and groups drop. The group may have members.

func concernsJobs(req *kmsg.AlterShareGroupOffsetsRequest) bool {
	return slices.ContainsFunc(req.Topics, func(t kmsg.AlterShareGroupOffsetsRequestTopic) bool {
		change, err := failedjobs.ChangeTag.In(&t.UnknownTags)
		return change != nil || err != nil
	})
}

func invalid(err error) error { return security.Refuse(kerr.InvalidRequest, "%v", err) }

func (a alterer) changeJobs(ctx context.Context, call handler.Call, req *kmsg.AlterShareGroupOffsetsRequest) (*kmsg.AlterShareGroupOffsetsResponse, error) {
	if err := call.Reserve(ctx, shareapi.JobPageMemory); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	result, err := a.takeStep(ctx, call, req)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = shareapi.OffsetsCode(err)
		return resp, nil
	}
	resp.Topics = append(resp.Topics, result)
	return resp, nil
}

func (a alterer) takeStep(ctx context.Context, call handler.Call, req *kmsg.AlterShareGroupOffsetsRequest) (result kmsg.AlterShareGroupOffsetsResponseTopic, _ error) {
	if err := a.Authorize(ctx, call, kmsg.ACLOperationRead, req.GroupID); err != nil {
		return result, err
	}
	t := &req.Topics[0]
	if len(req.Topics) > 1 || len(t.Partitions) > 0 {
		return result, invalid(errors.New("a request about failed jobs must name one topic and no partition"))
	}
	change, err := failedjobs.ChangeTag.In(&t.UnknownTags)
	if err != nil {
		return result, invalid(err)
	}
	topic, err := a.Topic(ctx, call, t.Topic)
	if err != nil {
		return result, err
	}
	step, err := a.Service.ChangeJobs(ctx, req.GroupID, topic, *change)
	result.Topic, result.TopicID = topic.Name, topic.ID
	failedjobs.StepTag.Set(&result.UnknownTags, step)
	return result, err
}
