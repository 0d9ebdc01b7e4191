// Command listgroups is a gateway whose handler of ListGroups is written from scratch, with public
// packages alone. Copy it to begin a handler of your own. The README shows it in full.
//
// Unlike the standard handler, it lists only the groups that the caller may describe, even if the caller
// may describe the cluster. It knows only the coordinator, so with the memory coordinator it omits share
// groups that have no members.
//
// The gateway authorizes nothing on a handler's behalf: handler.Authorizes only declares the checks, for
// "kafka-gateway apis --acl" and handlertest. An omitted group is no denial for the audit log, so the
// handler calls AllowedUnaudited. Use call.Allowed where the client gets an error.
//
// A tiny request can cause a large response, so the handler first waits for its share of memory_budget.
// It fills in the fields of all versions, because kmsg encodes only those of the request's version.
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
	describe := handler.Check{Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeGroup, Of: "each group"}
	list := func(ctx context.Context, call handler.Call, req *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
		found := groups.List(ctx, coordinator.Filter{States: req.StatesFilter, Types: req.TypesFilter})
		size := 0
		for _, g := range found {
			size += 200 + len(g.Group) + len(g.ProtocolType) // at most, as Go values and encoded
		}
		if err := call.Reserve(ctx, int64(size)); err != nil {
			return nil, err // a Go error closes the connection
		}
		resp := kmsg.NewPtrListGroupsResponse()
		resp.Groups = make([]kmsg.ListGroupsResponseGroup, 0, len(found))
		for _, g := range found {
			if call.AllowedUnaudited(ctx, describe.Operation, describe.Resource, g.Group) {
				resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
					Group: g.Group, ProtocolType: g.ProtocolType, GroupState: string(g.State), GroupType: g.GroupType(),
				})
			}
		}
		return resp, nil
	}
	return handler.Replacement{Handler: handler.For(0, 5, malformed, list, handler.Authorizes(describe))}
}
