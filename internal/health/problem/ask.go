package problem

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// tag is the tagged field of DescribeCluster that asks for a gateway's problems, and that has them
// as JSON in the response. Kafka ignores it.
const tag = 20001

// The values of that field in a request. A release that does not know onlyStarts lists all its problems.
const (
	allProblems byte = iota
	onlyStarts
)

// Asked reports whether a request comes from [Ask] or [AskForStarts].
func Asked(req *kmsg.DescribeClusterRequest) bool {
	_, found := protocol.TaggedField(&req.UnknownTags, tag)
	return found
}

// AskedForStarts reports whether a request comes from [AskForStarts].
func AskedForStarts(req *kmsg.DescribeClusterRequest) bool {
	value, _ := protocol.TaggedField(&req.UnknownTags, tag)
	return bytes.Equal(value, []byte{onlyStarts})
}

// AddTo puts problems into the response to such a request.
func AddTo(resp *kmsg.DescribeClusterResponse, problems []Problem) error {
	value, err := json.Marshal(problems)
	resp.UnknownTags.Set(tag, value)
	return err
}

// Ask returns the problems of one broker. listed is false if it keeps no list, as Kafka does not.
// The client needs DESCRIBE on the cluster.
func Ask(ctx context.Context, broker kmsg.Requestor) (problems []Problem, listed bool, err error) {
	return ask(ctx, broker, allProblems)
}

// AskForStarts is Ask for the problems of a [StartLister]. The result may have others too.
func AskForStarts(ctx context.Context, broker kmsg.Requestor) (problems []Problem, listed bool, err error) {
	return ask(ctx, broker, onlyStarts)
}

func ask(ctx context.Context, broker kmsg.Requestor, which byte) (problems []Problem, listed bool, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, []byte{which})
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
