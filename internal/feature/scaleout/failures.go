package scaleout

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// entrySize estimates the memory for one entry of a failure, besides its name and its message.
const entrySize = 192

// fault is the error that every entry of a response gets.
type fault struct {
	code    int16
	message *string
	// entries counts those that it was given to.
	entries int
}

func (f *fault) set(code *int16, message **string) {
	*code, *message = f.code, f.message
	f.entries++
}

// failures lists the APIs that are forwarded. Each has a function that fails a whole request.
//
// DeleteRecords, ElectLeaders and AlterPartitionAssignments work on partitions, so the backend
// routes them. UnregisterBroker changes nothing.
var failures = map[kmsg.Key]func(kmsg.Request, *fault) kmsg.Response{
	kmsg.CreateTopics:              typed(failCreateTopics),
	kmsg.DeleteTopics:              typed(failDeleteTopics),
	kmsg.CreatePartitions:          typed(failCreatePartitions),
	kmsg.AlterConfigs:              typed(failAlterConfigs),
	kmsg.IncrementalAlterConfigs:   typed(failIncrementalAlterConfigs),
	kmsg.CreateACLs:                typed(failCreateACLs),
	kmsg.DeleteACLs:                typed(failDeleteACLs),
	kmsg.AlterClientQuotas:         typed(failAlterClientQuotas),
	kmsg.AlterUserSCRAMCredentials: typed(failAlterUserSCRAMCredentials),
	kmsg.UpdateFeatures:            typed(failUpdateFeatures),
}

func typed[Request kmsg.Request, Response kmsg.Response](fill func(Request, Response, *fault)) func(kmsg.Request, *fault) kmsg.Response {
	return func(req kmsg.Request, f *fault) kmsg.Response {
		resp := req.ResponseKind()
		fill(req.(Request), resp.(Response), f)
		return resp
	}
}

// fail returns the response that has an error for everything in a request. The entries are about
// as large as the decoded request; it is their encoded messages that need the budget.
func fail(ctx context.Context, call handler.Call, req kmsg.Request, code *kerr.Error, message string) (kmsg.Response, error) {
	f := fault{code: code.Code, message: &message}
	resp := failures[kmsg.Key(req.Key())](req, &f)
	if err := call.Reserve(ctx, int64(f.entries)*int64(entrySize+len(message))); err != nil {
		return nil, err
	}
	return resp, nil
}

func failCreateTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, f *fault) {
	for _, t := range req.Topics {
		entry := kmsg.NewCreateTopicsResponseTopic()
		entry.Topic = t.Topic
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Topics = append(resp.Topics, entry)
	}
}

func failDeleteTopics(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, f *fault) {
	add := func(entry kmsg.DeleteTopicsResponseTopic) {
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Topics = append(resp.Topics, entry)
	}
	for _, name := range req.TopicNames {
		add(kmsg.DeleteTopicsResponseTopic{Topic: &name})
	}
	for _, t := range req.Topics {
		add(kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID})
	}
}

func failCreatePartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, f *fault) {
	for _, t := range req.Topics {
		entry := kmsg.CreatePartitionsResponseTopic{Topic: t.Topic}
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Topics = append(resp.Topics, entry)
	}
}

func failAlterConfigs(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, f *fault) {
	for _, r := range req.Resources {
		entry := kmsg.AlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Resources = append(resp.Resources, entry)
	}
}

func failIncrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse, f *fault) {
	for _, r := range req.Resources {
		entry := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Resources = append(resp.Resources, entry)
	}
}

func failCreateACLs(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, f *fault) {
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	for i := range resp.Results {
		f.set(&resp.Results[i].ErrorCode, &resp.Results[i].ErrorMessage)
	}
}

func failDeleteACLs(req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, f *fault) {
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	for i := range resp.Results {
		f.set(&resp.Results[i].ErrorCode, &resp.Results[i].ErrorMessage)
	}
}

func failAlterClientQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, f *fault) {
	for _, e := range req.Entries {
		var entry kmsg.AlterClientQuotasResponseEntry
		for _, part := range e.Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		f.set(&entry.ErrorCode, &entry.ErrorMessage)
		resp.Entries = append(resp.Entries, entry)
	}
}

func failAlterUserSCRAMCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, f *fault) {
	listed := map[string]bool{}
	add := func(user string) {
		if !listed[user] {
			listed[user] = true
			entry := kmsg.AlterUserSCRAMCredentialsResponseResult{User: user}
			f.set(&entry.ErrorCode, &entry.ErrorMessage)
			resp.Results = append(resp.Results, entry)
		}
	}
	for _, d := range req.Deletions {
		add(d.Name)
	}
	for _, u := range req.Upsertions {
		add(u.Name)
	}
}

func failUpdateFeatures(_ *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse, f *fault) {
	f.set(&resp.ErrorCode, &resp.ErrorMessage)
}
