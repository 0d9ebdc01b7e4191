package describecluster

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// insight serves the requests for the ages of groups, for the busiest clients, and for the check before a storage
// node's restart. Their responses have nothing else.
type insight struct {
	ages    *lag.Reporter  // may be nil
	traffic *traffic.Meter // may be nil
	topics  backend.Topics
}

func (in insight) asksForAges(req *kmsg.DescribeClusterRequest) bool {
	return in.ages != nil && lag.AgesField.Asked(req)
}

func (in insight) asked(req *kmsg.DescribeClusterRequest) bool {
	return in.asksForAges(req) || in.traffic != nil && traffic.ClientsField.Asked(req) || restartcheck.Field.Asked(req)
}

func (in insight) add(ctx context.Context, call handler.Call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
	answer := in.addClients
	switch {
	case in.asksForAges(req):
		answer = in.addAges
	case restartcheck.Field.Asked(req):
		answer = in.addRestartVerdict
	}
	size, err := answer(ctx, call, req, resp)
	refusal, isRefusal := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return call.ReserveResponse(ctx, "DescribeCluster", int64(size), int64(size))
	case isRefusal:
		refuse(resp, refusal.Code)
	case errors.Is(err, protocol.ErrBadQuery):
		refuse(resp, kerr.InvalidRequest.Code)
		resp.ErrorMessage = new(err.Error())
	default:
		refuse(resp, errcode.ForTopics(err))
	}
	return nil
}

// describable returns a check of DESCRIBE for the resources that a response omits silently.
func describable(ctx context.Context, call handler.Call, on kmsg.ACLResourceType) func(name string) bool {
	return func(name string) bool { return call.AllowedUnaudited(ctx, kmsg.ACLOperationDescribe, on, name) }
}

func (in insight) addAges(ctx context.Context, call handler.Call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (size int, _ error) {
	groups, err := lag.AgesField.Question(req)
	if err != nil {
		return 0, err
	}
	may := lag.Access{Group: describable(ctx, call, kmsg.ACLResourceTypeGroup), Topic: describable(ctx, call, kmsg.ACLResourceTypeTopic)}
	report, err := in.ages.Report(ctx, groups, may)
	if err != nil {
		return 0, err
	}
	return lag.AgesField.Answer(resp, report)
}

func (in insight) addClients(ctx context.Context, call handler.Call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (size int, _ error) {
	if !call.AllowedCluster(ctx, kmsg.ACLOperationDescribe) {
		return 0, kerr.ClusterAuthorizationFailed
	}
	query, err := traffic.ClientsField.Question(req)
	if err != nil {
		return 0, err
	}
	if query.Topic != "" {
		if !call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, query.Topic) {
			return 0, kerr.TopicAuthorizationFailed
		}
		if _, err := in.topics.Topic(ctx, query.Topic); err != nil {
			return 0, err
		}
	}
	report := in.traffic.Clients(ctx, query, describable(ctx, call, kmsg.ACLResourceTypeTopic))
	return traffic.ClientsField.Answer(resp, report)
}

func (in insight) addRestartVerdict(ctx context.Context, call handler.Call, _ *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (size int, _ error) {
	if !call.AllowedCluster(ctx, kmsg.ACLOperationDescribe) {
		return 0, kerr.ClusterAuthorizationFailed
	}
	verdict := restartcheck.NoCluster
	if checker, ok := backend.As[restartcheck.Checker](in.topics); ok {
		verdict = checker.CheckRestart(ctx)
	}
	return restartcheck.Field.Answer(resp, verdict)
}
