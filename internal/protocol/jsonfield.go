package protocol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// JSONField is the number of a private tagged field of DescribeCluster, which holds JSON: a Query in the request, and a
// Result in the response. Other brokers ignore the field.
type JSONField[Query, Result any] uint32

// maxQuery is the size limit of a query in bytes, which bounds the memory for decoding it.
const maxQuery = 64 << 10

var (
	// ErrNotAnswered means that the broker does not know the field.
	ErrNotAnswered = errors.New("the broker does not serve this request")
	// ErrBadQuery means that a query is malformed or too long.
	ErrBadQuery = errors.New("invalid query")
)

// Asked reports whether a request has the field.
func (f JSONField[Query, Result]) Asked(req *kmsg.DescribeClusterRequest) bool {
	_, found := TaggedField(&req.UnknownTags, uint32(f))
	return found
}

// Question returns the query of such a request.
func (f JSONField[Query, Result]) Question(req *kmsg.DescribeClusterRequest) (q Query, _ error) {
	value, _ := TaggedField(&req.UnknownTags, uint32(f))
	if len(value) > maxQuery {
		return q, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrBadQuery, len(value), maxQuery)
	}
	if err := json.Unmarshal(value, &q); err != nil {
		return q, fmt.Errorf("%w: %w", ErrBadQuery, err)
	}
	return q, nil
}

// Answer puts a result into a response, and returns its size in bytes.
func (f JSONField[Query, Result]) Answer(resp *kmsg.DescribeClusterResponse, r Result) (int, error) {
	value, err := json.Marshal(r)
	resp.UnknownTags.Set(uint32(f), value)
	return len(value), err
}

// Ask sends a query to a broker, and returns the result.
func (f JSONField[Query, Result]) Ask(ctx context.Context, broker kmsg.Requestor, q Query) (r Result, _ error) {
	value, err := json.Marshal(q)
	if err != nil {
		return r, err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(uint32(f), value)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return r, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return r, err
	}
	value, found := TaggedField(&resp.UnknownTags, uint32(f))
	if !found {
		return r, ErrNotAnswered
	}
	err = json.Unmarshal(value, &r)
	return r, err
}
