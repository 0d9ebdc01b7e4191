// Package createacls handles CreateACLs (key 30), versions 1 to 3: it adds ACLs to the
// gateway's authorizer.
//
// KIP-140, KIP-290.
package createacls

import (
	"context"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// New returns the handler. acls is nil if there is no authorizer, or if it does not manage
// ACLs. A malformed request closes the connection, because no version has a top-level error
// code.
func New(acls security.ACLs) handler.Handler {
	return handler.For(1, 3, handler.CloseConnection, creator{acls}.create,
		handler.RunsOn(handler.Controller),
		handler.Authorizes(topicadmin.ClusterCheck(kmsg.ACLOperationAlter)))
}

type creator struct{ acls security.ACLs }

type result = kmsg.CreateACLsResponseResult

// disabled is the error returned if acls is nil.
var disabled = topicadmin.Refuse(kerr.SecurityDisabled, "No Authorizer is configured.")

// creationMemory is the memory for one ACL creation, in addition to the request.
const creationMemory = int64(unsafe.Sizeof(security.ACL{}) + unsafe.Sizeof(result{}) + unsafe.Sizeof(error(nil)))

func (c creator) create(ctx context.Context, call handler.Call, req *kmsg.CreateACLsRequest) (*kmsg.CreateACLsResponse, error) {
	if err := call.Reserve(ctx, int64(len(req.Creations))*creationMemory); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	resp.Results = make([]result, len(req.Creations))
	// AllowedCluster returns a Fault, which is a Kafka error code and message. The Fault is OK (has
	// code 0) if the caller is authorized.
	fault := topicadmin.AllowedCluster(ctx, call, kmsg.ACLOperationAlter)
	if fault.OK() && c.acls == nil {
		fault = disabled
	}
	if !fault.OK() {
		for i := range resp.Results {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = fault.Code, fault.Message
		}
		return resp, nil
	}
	acls := make([]security.ACL, len(req.Creations))
	for i, in := range req.Creations {
		acls[i] = security.ACL{
			Type: in.ResourceType, Pattern: in.ResourcePatternType, Name: in.ResourceName,
			Principal: in.Principal, Host: in.Host, Operation: in.Operation, Permission: in.PermissionType,
		}
	}
	for i, err := range c.acls.CreateACLs(ctx, acls) {
		r := &resp.Results[i]
		// errcode.Refusal converts an error to a Kafka error code and message. The code is 0 for
		// nil.
		r.ErrorCode, r.ErrorMessage = errcode.Refusal(err)
		if err == nil {
			r.ErrorMessage = new(string) // Kafka sends an empty message, not null
		}
	}
	return resp, nil
}
