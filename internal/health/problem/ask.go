package problem

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// tag is the tagged field of DescribeCluster that asks for a gateway's problems, and that has them
// as JSON in the response. Kafka and earlier releases ignore it.
const tag = 20001

// Asked reports whether a request comes from [Ask].
func Asked(req *kmsg.DescribeClusterRequest) bool {
	_, found := protocol.TaggedField(&req.UnknownTags, tag)
	return found
}

// AddTo puts problems into the response to such a request.
func AddTo(resp *kmsg.DescribeClusterResponse, problems []Problem) error {
	value, err := json.Marshal(problems)
	resp.UnknownTags.Set(tag, value)
	return err
}

// Ask returns the problems of one broker. listed is false if it keeps no list, as Kafka and earlier
// releases do not. The client needs DESCRIBE on the cluster.
func Ask(ctx context.Context, broker kmsg.Requestor) (problems []Problem, listed bool, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, []byte{0})
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, false, err
	}
	value, found := protocol.TaggedField(&resp.UnknownTags, tag)
	if !found {
		return nil, false, kerr.ErrorForCode(resp.ErrorCode)
	}
	err = json.Unmarshal(value, &problems)
	return problems, err == nil, err
}
