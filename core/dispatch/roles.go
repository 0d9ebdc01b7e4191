package dispatch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests/errorresponse"
)

// A handler's role says which gateway of a cluster must handle its requests: the controller, the
// coordinator, or any gateway. These lists give the role of a handler that declares none. Plugins
// that were written before handler.Spec.Role existed rely on them. Do not add new APIs here.
var (
	undeclaredController = []kmsg.Key{
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.UpdateFeatures,
	}
	undeclaredCoordinator = []kmsg.Key{
		kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DeleteGroups,
		kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
		kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe,
		kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
		kmsg.ListTransactions, kmsg.DescribeTransactions,
	}
)

// inherit fills in two fields of a spec from another spec, if they are unset: Role, and Fail, the
// function that builds the API's error responses.
func inherit(s *handler.Spec, from handler.Spec) {
	if s.Role == 0 {
		s.Role = from.Role
	}
	if s.Fail == nil {
		s.Fail = from.Fail
	}
}

// defaultSpec returns the Role and Fail that apply by default. A handler, or the handler that it
// replaces, can set each of them instead.
func defaultSpec(key kmsg.Key) handler.Spec {
	s := handler.Spec{Role: handler.AnyGateway, Fail: errorresponse.For}
	if slices.Contains(undeclaredController, key) {
		s.Role = handler.Controller
	} else if slices.Contains(undeclaredCoordinator, key) {
		s.Role = handler.Coordinator
	}
	return s
}
