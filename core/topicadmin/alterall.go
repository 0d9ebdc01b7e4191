package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// This file has what the handlers of AlterConfigs and IncrementalAlterConfigs share.

// AlterResult is the outcome for one resource. The types of both APIs have the same fields.
type AlterResult interface {
	kmsg.AlterConfigsResponseResource | kmsg.IncrementalAlterConfigsResponseResource
}

// AlterAll charges a request to the memory budget, changes its resources, and returns one result for each.
func AlterAll[R AlterResult](ctx context.Context, call handler.Call, alterer Alterer, resources []Resource, validateOnly bool) ([]R, error) {
	if err := call.Reserve(ctx, CostOfAlter(resources)); err != nil {
		return nil, err
	}
	results := make([]R, len(resources))
	for i, outcome := range alterer.Alter(ctx, call, resources, validateOnly) {
		results[i] = R{ResourceType: resources[i].Type, ResourceName: resources[i].Name, ErrorCode: outcome.Code, ErrorMessage: outcome.Message}
	}
	return results, nil
}
