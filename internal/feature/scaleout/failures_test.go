package scaleout

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

func TestEveryFailureHasItsErrorAtEveryVersion(t *testing.T) {
	name := "name"
	requests := []kmsg.Request{
		&kmsg.CreateTopicsRequest{Topics: make([]kmsg.CreateTopicsRequestTopic, 1)},
		&kmsg.DeleteTopicsRequest{TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}},
		&kmsg.CreatePartitionsRequest{Topics: make([]kmsg.CreatePartitionsRequestTopic, 1)},
		&kmsg.AlterConfigsRequest{Resources: make([]kmsg.AlterConfigsRequestResource, 1)},
		&kmsg.IncrementalAlterConfigsRequest{Resources: make([]kmsg.IncrementalAlterConfigsRequestResource, 1)},
		&kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 1)},
		&kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 1)},
		&kmsg.AlterClientQuotasRequest{Entries: make([]kmsg.AlterClientQuotasRequestEntry, 1)},
		&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: make([]kmsg.AlterUserSCRAMCredentialsRequestDeletion, 2)},
		&kmsg.UpdateFeaturesRequest{},
	}
	require.Len(t, requests, len(failures))
	for _, full := range requests {
		for version := range full.MaxVersion() + 1 {
			req := kmsg.RequestForKey(full.Key())
			full.SetVersion(version)
			req.SetVersion(version)
			require.NoError(t, req.ReadFrom(full.AppendTo(nil)))
			resp, err := fail(t.Context(), handler.Call{}, req, &kerr.Error{Code: 0x7b7c}, "reason")
			require.NoError(t, err)
			require.Equal(t, 1, bytes.Count(resp.AppendTo(nil), []byte{0x7b, 0x7c}), "%T v%d", req, version)
		}
	}
}
