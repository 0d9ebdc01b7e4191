package observe

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// listing is a request for one kind of settings.
type listing string

const (
	listACLs         listing = "ACLs"
	listQuotas       listing = "quotas"
	listUsers        listing = "users"
	listDefaults     listing = "defaults"
	listGroups       listing = "groups"
	listGroupConfigs listing = "group configs"
	listTopicConfigs listing = "topic configs"
	listOffsets      listing = "offsets"
)

// fakeBroker is a cluster that has nothing but settings. Any topic that is asked for by name is empty.
type fakeBroker struct {
	acls   []ACL
	quotas []Quota
	users  mirror.Users
	// export is nil for a broker that does not know that request.
	export *mirror.Export
	// configs are by the name of a topic or group. The cluster's have none.
	configs map[string]cluster.Description
	groups  []string

	// versions limits some APIs. With -1 it lacks one.
	versions map[kmsg.Key]int16
	refusals map[listing]*kerr.Error
	// refusedUser gets an error of its own.
	refusedUser string
	// garbles, unless nil, sees each listing, and says whether its response is cut short.
	garbles func(listing) bool
	// drops is a listing that closes its connection.
	drops listing

	askedForExport atomic.Bool
}

const sourceID = "source"

// observerOf returns the observer of a migration that has begun with the cluster sourceID.
func observerOf(t *testing.T, source, target *fakeBroker, options pair.Options) *Observer {
	clientOf := func(b *fakeBroker, id string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers("broker.invalid:1"), kgo.DisableClientMetrics(),
			kgo.RetryBackoffFn(func(int) time.Duration { return 0 }),
			kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go b.serve(far, id) // it ends with the connection
				return near, nil
			}))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	p, err := pair.New(clientOf(source, sourceID), clientOf(target, "target"), options)
	require.NoError(t, err)
	t.Cleanup(p.Close)
	_, err = p.Source.Metadata(t.Context())
	require.NoError(t, err)
	p.StateLog, err = state.Open(t.Context(), p.Target, cluster.Topic{Name: "state"})
	require.NoError(t, err)
	p.StateLog.State.Claim = state.Claim{SourceClusterID: sourceID, SameOffsets: options.Offsets != pair.Translated}
	return New(p, CommandRetries)
}

func (b *fakeBroker) serve(conn net.Conn, id string) {
	defer func() { _ = conn.Close() }()
	for {
		var size int32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		frame := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, frame.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(frame.Int16())
		req.SetVersion(frame.Int16())
		out := kbin.AppendInt32(nil, frame.Int32())
		frame.NullableString()
		if req.IsFlexible() {
			kmsg.SkipTags(&frame)
		}
		if req.ReadFrom(frame.Src) != nil {
			return
		}
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			out = append(out, 0)
		}
		resp, asked := b.respond(req, id)
		if asked != "" && asked == b.drops {
			return
		}
		resp.SetVersion(req.GetVersion())
		if asked == "" || b.garbles == nil || !b.garbles(asked) {
			out = resp.AppendTo(out)
		}
		if _, err := conn.Write(kbin.AppendBytes(nil, out)); err != nil {
			return
		}
	}
}

func (b *fakeBroker) code(l listing) int16 {
	if err := b.refusals[l]; err != nil {
		return err.Code
	}
	return 0
}

func (b *fakeBroker) respond(req kmsg.Request, id string) (kmsg.Response, listing) {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		return b.apiVersions(), ""
	case *kmsg.DescribeACLsRequest:
		return b.describeACLs(req), listACLs
	case *kmsg.DescribeClientQuotasRequest:
		return b.describeQuotas(), listQuotas
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		return b.describeUsers(req), listUsers
	case *kmsg.DescribeConfigsRequest:
		return b.describeConfigs(req)
	case *kmsg.ListConfigResourcesRequest:
		resp := &kmsg.ListConfigResourcesResponse{ErrorCode: b.code(listGroups)}
		for _, name := range b.groups {
			resp.ConfigResources = append(resp.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name})
		}
		return resp, listGroups
	case *kmsg.ListOffsetsRequest:
		topic := kmsg.ListOffsetsResponseTopic{Topic: req.Topics[0].Topic, Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 1)}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, listOffsets
	}
	resp := &kmsg.MetadataResponse{ClusterID: &id, Brokers: []kmsg.MetadataResponseBroker{{Host: "broker.invalid", Port: 1}}}
	for _, t := range req.(*kmsg.MetadataRequest).Topics {
		resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)})
	}
	return resp, ""
}

func (b *fakeBroker) apiVersions() kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	for _, key := range []kmsg.Key{
		kmsg.Produce, kmsg.ApiVersions, kmsg.Metadata, kmsg.DescribeACLs, kmsg.DescribeClientQuotas,
		kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeConfigs, kmsg.ListConfigResources, kmsg.ListOffsets,
	} {
		version, limited := b.versions[key]
		if !limited {
			version = key.Request().MaxVersion()
		}
		if version >= 0 {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	}
	return resp
}

func (b *fakeBroker) describeACLs(req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := &kmsg.DescribeACLsResponse{ErrorCode: b.code(listACLs)}
	all := req.ResourceType == kmsg.ACLResourceTypeAny && req.ResourcePatternType == kmsg.ACLResourcePatternTypeAny &&
		req.Operation == kmsg.ACLOperationAny && req.PermissionType == kmsg.ACLPermissionTypeAny
	if !all || resp.ErrorCode != 0 {
		return resp
	}
	for _, a := range b.acls {
		resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
			ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern,
			ACLs: []kmsg.DescribeACLsResponseResourceACL{{Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission}},
		})
	}
	return resp
}

func (b *fakeBroker) describeQuotas() kmsg.Response {
	resp := &kmsg.DescribeClientQuotasResponse{ErrorCode: b.code(listQuotas)}
	if resp.ErrorCode != 0 {
		return resp
	}
	for _, q := range b.quotas {
		entry := kmsg.DescribeClientQuotasResponseEntry{Values: []kmsg.DescribeClientQuotasResponseEntryValue{{Key: q.Name, Value: q.Value}}}
		for _, part := range q.Entity {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, entry)
	}
	return resp
}

func (b *fakeBroker) describeUsers(req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: b.code(listUsers)}
	for name, credentials := range b.users {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
		if name == b.refusedUser {
			result.ErrorCode = kerr.UnknownServerError.Code
		}
		for mechanism := range credentials {
			result.CredentialInfos = append(result.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: mechanism})
		}
		resp.Results = append(resp.Results, result)
	}
	b.askedForExport.Store(mirror.AsksForExport(req))
	if b.export != nil && mirror.AsksForExport(req) {
		b.export.AddTo(resp)
	}
	return resp
}

func (b *fakeBroker) describeConfigs(req *kmsg.DescribeConfigsRequest) (kmsg.Response, listing) {
	resp := new(kmsg.DescribeConfigsResponse)
	asked := map[kmsg.ConfigResourceType]listing{
		kmsg.ConfigResourceTypeBroker: listDefaults, kmsg.ConfigResourceTypeGroupConfig: listGroupConfigs, kmsg.ConfigResourceTypeTopic: listTopicConfigs,
	}[req.Resources[0].ResourceType]
	for _, r := range req.Resources {
		described := kmsg.DescribeConfigsResponseResource{ResourceName: r.ResourceName, ErrorCode: b.code(asked)}
		for name, value := range b.configs[r.ResourceName].Effective {
			config := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value}
			if _, overridden := b.configs[r.ResourceName].Overrides[name]; overridden {
				config.Source = kmsg.ConfigSourceDynamicTopicConfig
			}
			described.Configs = append(described.Configs, config)
		}
		resp.Resources = append(resp.Resources, described)
	}
	return resp, asked
}
