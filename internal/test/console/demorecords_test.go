package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/security"
)

func demoSensitive(store *demoStore) console.Sensitive {
	return console.Sensitive{
		Off:   func() []string { return nil },
		Fetch: handler.New(4, 18, guard.Schema{}, handler.CloseConnection, store.fetch),
		ACLs:  demoAccess{}, Users: demoAccess{}, Quotas: demoAccess{},
		SuperUsers: []string{"User:admin"}, DefaultQuotas: security.QuotaValues{"producer_byte_rate": 50 << 20},
	}
}

// fetch makes up the records of any offset.
func (s *demoStore) fetch(_ context.Context, _ handler.Call, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	topic, p := req.Topics[0], req.Topics[0].Partitions[0]
	end := s.bounds[backend.Partition{Topic: topic.TopicID, Index: p.Partition}].End
	var batches []byte
	for offset := p.FetchOffset; offset < min(end, p.FetchOffset+30); offset++ {
		r := demoOrder(int64(p.Partition), offset)
		if topic.Topic == "orders.dead-letter" {
			r = demoDeadLetter(offset)
		}
		age := time.Duration(end-offset)*7*time.Second + time.Duration(p.Partition*5%12)*531*time.Millisecond
		var b record.Builder
		b.Begin(batches, record.Start{BaseOffset: offset, BaseTimestamp: demoNow.Add(-age).UnixMilli()})
		b.Add(&r)
		batches = b.Finish(-1)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: batches}}}}}, nil
}

func demoOrder(partition, offset int64) (r record.Record) {
	n := offset*12 + partition*7
	r.Key = fmt.Appendf(nil, "order-%d", n)
	if n%11 == 4 {
		return r
	}
	r.Value = fmt.Appendf(nil, `{"id":%d,"status":%q,"items":[{"sku":"A-%d","quantity":%d}],"total":%d.90,"currency":"EUR"}`,
		n, []string{"placed", "paid", "shipped"}[n%3], 100+n%800, 1+n%4, 9+n%170)
	if n%2 == 0 {
		r.Headers.Append([]byte("source"), []byte("checkout"))
		r.Headers.Append([]byte("trace-id"), fmt.Appendf(nil, "%016x", uint64(n)*0x9e3779b97f4a7c15))
	}
	return r
}

func demoDeadLetter(offset int64) (r record.Record) {
	values := []string{
		script, `"><img src=x onerror="window.owned=1">`, `{"html":"</code>` + script + `"}`, "\u202egnp.exe\u200b\r\nsecond line",
		"\x00\x00\x00\x00\x2a\x0cbinary\xff\xfe and some more bytes", "", strings.Repeat("long", 1000),
	}
	value := []byte(values[offset%int64(len(values))])
	r.Key, r.Value = value, value
	r.Headers.Append(value, value)
	return r
}

type demoAccess struct{}

func (demoAccess) DescribeACLs(context.Context, security.ACLFilter) ([]security.ACL, error) {
	const topic, group = kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup
	allow := func(user string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) security.ACL {
		return security.ACL{
			Principal: "User:" + user, Operation: op, Type: kind, Name: name,
			Host: "*", Pattern: kmsg.ACLResourcePatternTypeLiteral, Permission: kmsg.ACLPermissionTypeAllow,
		}
	}
	all := []security.ACL{
		allow("analytics", kmsg.ACLOperationRead, topic, "*"), allow("analytics", kmsg.ACLOperationRead, topic, "payments"),
		allow("billing", kmsg.ACLOperationRead, topic, "orders"), allow("billing", kmsg.ACLOperationRead, group, "billing"),
		allow("checkout", kmsg.ACLOperationWrite, topic, "orders"), allow("checkout", kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, "checkout-"),
	}
	all[1].Permission, all[4].Host, all[5].Pattern = kmsg.ACLPermissionTypeDeny, "10.0.2.15", kmsg.ACLResourcePatternTypePrefixed
	return all, nil
}

func (demoAccess) ScramUsers(context.Context) ([]security.ScramUser, error) {
	return []security.ScramUser{
		{Name: "admin", Iterations: map[int8]int32{security.ScramSHA512: 16384}},
		{Name: "analytics", Iterations: map[int8]int32{security.ScramSHA256: 4096}},
		{Name: "billing", Iterations: map[int8]int32{security.ScramSHA256: 4096, security.ScramSHA512: 4096}},
		{Name: "checkout", Iterations: map[int8]int32{security.ScramSHA512: 8192}},
	}, nil
}

func (demoAccess) DescribeQuotas(context.Context, []security.QuotaFilter, bool) ([]security.QuotaEntry, error) {
	return []security.QuotaEntry{
		{Entity: security.QuotaEntity{"user": new("analytics")}, Values: security.QuotaValues{"consumer_byte_rate": 20 << 20, "request_percentage": 50}},
		{Entity: security.QuotaEntity{"user": new("checkout"), "client-id": new("importer")}, Values: security.QuotaValues{"producer_byte_rate": 1 << 20}},
		{Entity: security.QuotaEntity{"ip": nil}, Values: security.QuotaValues{"connection_creation_rate": 100}},
	}, nil
}
