// Package alterapi has what the handlers of AlterConfigs and IncrementalAlterConfigs share.
package alterapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// Result is the outcome for one resource. The types of both APIs have the same fields.
type Result interface {
	kmsg.AlterConfigsResponseResource | kmsg.IncrementalAlterConfigsResponseResource
}

// Alter charges a request to the memory budget, changes its resources, and returns one result for each.
func Alter[R Result](ctx context.Context, call handler.Call, alterer topicadmin.Alterer, resources []topicadmin.Resource, validateOnly bool) ([]R, error) {
	if err := call.Reserve(ctx, topicadmin.CostOfAlter(resources)); err != nil {
		return nil, err
	}
	results := make([]R, len(resources))
	for i, outcome := range alterer.Alter(ctx, call, resources, validateOnly) {
		results[i] = R{ResourceType: resources[i].Type, ResourceName: resources[i].Name, ErrorCode: outcome.Code, ErrorMessage: outcome.Message}
	}
	return results, nil
}
