// Package deleteacls handles DeleteACLs (key 31), versions 1 to 3: it removes ACLs from the
// gateway's authorizer.
//
// KIP-140, KIP-290.
package deleteacls

import (
	"context"
	"fmt"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/encoded"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// New returns the handler. acls is nil if there is no authorizer, or if it does not manage
// ACLs. A malformed request closes the connection, because no version has a top-level error
// code.
func New(acls security.ACLs) handler.Handler {
	return handler.For(1, 3, handler.CloseConnection, deleter{acls}.delete,
		handler.RunsOn(handler.Controller),
		handler.Authorizes(topicadmin.ClusterCheck(kmsg.ACLOperationAlter)))
}

type deleter struct{ acls security.ACLs }

type (
	result  = kmsg.DeleteACLsResponseResult
	removed = kmsg.DeleteACLsResponseResultMatchingACL
)

// disabled is the error returned if acls is nil.
var disabled = topicadmin.Refuse(kerr.SecurityDisabled, "No Authorizer is configured.")

func (d deleter) delete(ctx context.Context, call handler.Call, req *kmsg.DeleteACLsRequest) (*kmsg.DeleteACLsResponse, error) {
	if err := call.Reserve(ctx, int64(len(req.Filters))*filterMemory); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]result, len(req.Filters))
	// AllowedCluster returns a Fault, which is a Kafka error code and message. The Fault is OK (has
	// code 0) if the caller is authorized.
	fault := topicadmin.AllowedCluster(ctx, call, kmsg.ACLOperationAlter)
	if fault.OK() && d.acls == nil {
		fault = disabled
	}
	if !fault.OK() {
		for i := range resp.Results {
			resp.Results[i] = result{ErrorCode: fault.Code, ErrorMessage: fault.Message, MatchingACLs: []removed{}}
		}
		return resp, nil
	}
	filters := make([]security.ACLFilter, len(req.Filters))
	for i, f := range req.Filters {
		filters[i] = security.ACLFilter{
			Type: f.ResourceType, Pattern: f.ResourcePatternType, Name: f.ResourceName,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.PermissionType,
		}
	}
	if err := d.reserveResponse(ctx, call, req.Version, filters); err != nil {
		return nil, err
	}
	for i, deleted := range d.acls.DeleteACLs(ctx, filters) {
		r := &resp.Results[i]
		// errcode.Refusal converts an error to a Kafka error code and message. The code is 0 for
		// nil.
		r.ErrorCode, r.ErrorMessage = errcode.Refusal(deleted.Err)
		r.MatchingACLs = make([]removed, len(deleted.ACLs))
		for j, acl := range deleted.ACLs {
			r.MatchingACLs[j] = removed{
				ResourceType: acl.Type, ResourceName: acl.Name, ResourcePatternType: acl.Pattern,
				Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation, PermissionType: acl.Permission,
			}
		}
	}
	return resp, nil
}

// The memory for a filter and for each ACL that it matches, in addition to their encoded size.
// It covers both the authorizer's result and the response.
const (
	filterMemory = int64(unsafe.Sizeof(security.ACLFilter{}) + unsafe.Sizeof(security.DeletedACLs{}) + unsafe.Sizeof(result{}))
	aclMemory    = int64(unsafe.Sizeof(security.ACL{}) + unsafe.Sizeof(removed{}))
)

// reserveResponse checks that the response fits in a frame, and reserves memory for it. It
// runs before anything is deleted, because a response that cannot be sent would leave the
// client unaware of which ACLs are gone.
func (d deleter) reserveResponse(ctx context.Context, call handler.Call, version int16, filters []security.ACLFilter) error {
	layout := encoded.At(version, 2) // flexible from v2 on
	// The 4 bytes are the throttle time.
	size, found := layout.Header()+4+layout.Array(len(filters))+layout.Tags(), 0
	for _, f := range filters {
		if err := ctx.Err(); err != nil {
			return err
		}
		acls, err := d.acls.DescribeACLs(ctx, f)
		if err != nil {
			break // DeleteACLs will report the error
		}
		found += len(acls)
		if size += resultSize(layout, acls); size > int64(call.MaxFrame) {
			return fmt.Errorf("DeleteAcls response of at least %d bytes exceeds max_frame_size %d", size, call.MaxFrame)
		}
	}
	return call.Reserve(ctx, size+int64(found)*aclMemory)
}

// resultSize returns the encoded size of one filter's result. An error code takes 2 bytes. An ACL's
// resource type, pattern type, operation and permission take 1 byte each.
func resultSize(layout encoded.Layout, acls []security.ACL) int64 {
	size := 2 + layout.Null() + layout.Array(len(acls)) + layout.Tags()
	for _, acl := range acls {
		size += 2 + layout.Null() + 1 + layout.String(len(acl.Name)) + 1 +
			layout.String(len(acl.Principal)) + layout.String(len(acl.Host)) + 1 + 1 + layout.Tags()
	}
	return size
}
