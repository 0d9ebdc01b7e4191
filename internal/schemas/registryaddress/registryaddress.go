// Package registryaddress lets a Kafka client find a gateway's schema registry, through a private
// tagged field of DescribeCluster. Other brokers ignore the field.
package registryaddress

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net"
	"net/url"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

const tag = 20002

// Header is in every response of the registry, and has the [Digest] of its cluster's ID. A client checks it before it
// sends credentials or changes: behind a port mapping, the port that the broker names may lead to another server.
const Header = "Kafka-Gateway-Cluster"

// Digest identifies a cluster without revealing its ID to an unauthenticated client.
func Digest(clusterID string) string {
	sum := sha256.Sum256([]byte(clusterID))
	return hex.EncodeToString(sum[:16])
}

// Source returns the URL at which the registry is bound, or "".
type Source func() string

// Answer adds the URL to a response, if the request asks for it. s may be nil.
func (s Source) Answer(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	if _, asked := protocol.TaggedField(&req.UnknownTags, tag); asked && s != nil {
		resp.UnknownTags.Set(tag, []byte(s()))
	}
}

// ErrNone means that the broker has no registry, or is of a release that does not name it.
var ErrNone = errors.New("the cluster names no built-in schema registry; a gateway has one only if registry.listen is set")

// Ask returns the URL of a broker's registry, and the value of Header to expect there. host is the name under which the
// client reaches the broker. The URL always has that host, and takes only its scheme and port from the broker.
func Ask(ctx context.Context, broker kmsg.Requestor, host string) (_ *url.URL, digest string, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, []byte{0})
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, "", err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, "", err
	}
	value, _ := protocol.TaggedField(&resp.UnknownTags, tag)
	bound, err := url.Parse(string(value))
	if err != nil || bound.Port() == "" {
		return nil, "", ErrNone
	}
	return &url.URL{Scheme: bound.Scheme, Host: net.JoinHostPort(host, bound.Port())}, Digest(resp.ClusterID), nil
}
