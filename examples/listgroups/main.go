// Command listgroups is a gateway whose handler of ListGroups is written from scratch, with public
// packages alone. Copy it to begin a handler of your own.
//
// Unlike the standard handler, it lists only the groups that the caller may describe, even if the caller
// may describe the cluster. It knows only the coordinator, so with the memory coordinator it omits share
// groups that have no members.
package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), plugin.New("listgroups", replace)) }

func replace(groups coordinator.Coordinator) handler.Replacement {
	malformed := handler.InvalidRequest(func(r *kmsg.ListGroupsResponse, code int16) { r.ErrorCode = code })
	list := func(ctx context.Context, call handler.Call, req *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
		found := groups.List(ctx, coordinator.Filter{States: req.StatesFilter, Types: req.TypesFilter})
		return respond(ctx, call, found) // authorizes each group, and reserves the response's memory
	}
	return handler.Replacement{Handler: handler.For(0, 5, malformed, list, checks)}
}

// checks only declares what respond checks, for "kafka-gateway apis --acl" and handlertest.Scenarios. The
// gateway authorizes nothing on a handler's behalf.
var checks = handler.Authorizes(handler.Check{Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeGroup, Of: "each group"})

// respond fills in the fields of all versions, because kmsg encodes only those of the request's version.
func respond(ctx context.Context, call handler.Call, found []coordinator.Listing) (*kmsg.ListGroupsResponse, error) {
	// A tiny request can cause a large response, so the handler waits for its share of memory_budget.
	if err := call.Reserve(ctx, memoryFor(found)); err != nil {
		return nil, err // a Go error closes the connection
	}
	resp := kmsg.NewPtrListGroupsResponse()
	resp.Groups = make([]kmsg.ListGroupsResponseGroup, 0, len(found))
	for _, g := range found {
		// An omitted group is no denial for the audit log. Use call.Allowed where the client gets an error.
		if !call.AllowedUnaudited(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, g.Group) {
			continue
		}
		resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
			Group: g.Group, ProtocolType: g.ProtocolType, GroupState: string(g.State), GroupType: g.GroupType(),
		})
	}
	return resp, nil
}

// memoryFor returns an upper estimate of a response's size in bytes, as Go values and once it is encoded.
func memoryFor(groups []coordinator.Listing) (bytes int64) {
	const perGroup = 200 // two structs, and the encoded state, type and lengths
	for _, g := range groups {
		bytes += perGroup + int64(len(g.Group)+len(g.ProtocolType))
	}
	return bytes
}
