// Package alterclientquotas handles AlterClientQuotas (key 49), versions 0 and 1: it sets and
// removes quotas of users, client IDs and IP addresses.
//
// KIP-546, and KIP-612 for IP addresses. Entities and values are validated by the quota store
// (security.QuotaList), not by this package.
package alterclientquotas

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// New returns the handler. If quotas is nil, the API is not advertised and every change is
// rejected. A malformed request closes the connection, because error codes are per entity.
func New(quotas security.QuotaList) handler.Handler {
	return handler.For(0, 1, handler.CloseConnection, alterer{quotas}.alter,
		handler.RunsOn(handler.Controller),
		handler.Authorizes(topicadmin.ClusterCheck(kmsg.ACLOperationAlterConfigs)), handler.HiddenIf(quotas == nil))
}

type alterer struct{ quotas security.QuotaList }

type (
	request      = kmsg.AlterClientQuotasRequest
	response     = kmsg.AlterClientQuotasResponse
	requestEntry = kmsg.AlterClientQuotasRequestEntry
	entry        = kmsg.AlterClientQuotasResponseEntry
	component    = kmsg.AlterClientQuotasResponseEntryEntity
)

func (a alterer) alter(ctx context.Context, call handler.Call, req *request) (*response, error) {
	if err := call.Reserve(ctx, requestMemory(req)); err != nil {
		return nil, err
	}
	// refusal, if set, is the error for every entry.
	var refusal error
	if !call.AllowedCluster(ctx, kmsg.ACLOperationAlterConfigs) {
		refusal = security.Refuse(kerr.ClusterAuthorizationFailed, "%s", kerr.ClusterAuthorizationFailed.Description)
	} else if a.quotas == nil {
		refusal = security.Refuse(kerr.SecurityDisabled, "Quotas are disabled on this gateway.")
	}
	p := plan{at: make(map[string]int, len(req.Entries))}
	for i := range req.Entries {
		p.add(&req.Entries[i], refusal)
	}
	if len(p.changes) > 0 {
		errs := slices.Repeat([]error{ctx.Err()}, len(p.changes)) // start no change after the client has disconnected
		if ctx.Err() == nil {
			errs = a.quotas.AlterQuotas(ctx, p.changes, req.ValidateOnly)
		}
		for i, err := range errs {
			p.fail(p.entryIndex[i], err)
		}
	}
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	resp.Entries = p.entries
	return resp, nil
}

// plan holds the changes that a request makes, and the result for each entity.
type plan struct {
	at         map[string]int // index in entries, by entityKey
	entries    []entry
	changes    []security.QuotaChange
	entryIndex []int // for each change, its index in entries
}

// add plans the change for one request entry. As in Kafka, if an entity appears twice, the
// first change is applied but the response reports the duplicate as an error. An entry that
// names the same quota twice is not applied. If refusal is not nil, the entry fails with it.
func (p *plan) add(e *requestEntry, refusal error) {
	change := security.QuotaChange{Entity: make(security.QuotaEntity, len(e.Entity)), Values: make(map[string]*float64, len(e.Ops))}
	for i := range e.Entity {
		change.Entity[e.Entity[i].Type] = e.Entity[i].Name
	}
	entityTypes := slices.Sorted(maps.Keys(change.Entity))
	key := entityKey(change.Entity, entityTypes)
	i, duplicate := p.at[key]
	if !duplicate {
		i = len(p.entries)
		p.at[key] = i
		p.entries = append(p.entries, entryOf(change.Entity, entityTypes))
	}
	for j := range e.Ops {
		op := &e.Ops[j]
		if _, twice := change.Values[op.Key]; twice {
			duplicate = true
		}
		change.Values[op.Key] = nil // nil removes the quota
		if !op.Remove {
			change.Values[op.Key] = &op.Value
		}
	}
	switch {
	case refusal != nil:
		p.fail(i, refusal)
	case duplicate:
		p.fail(i, security.Refuse(kerr.InvalidRequest, "Ignoring duplicate entity ClientQuotaEntity(entries=%s)", describe(change.Entity, entityTypes)))
	default:
		p.changes, p.entryIndex = append(p.changes, change), append(p.entryIndex, i)
	}
}

// fail sets the error of entry i, unless it already has one. A nil err changes nothing. An error
// without a Kafka code comes from the store, and its text is not sent to the client.
func (p *plan) fail(i int, err error) {
	if e := &p.entries[i]; e.ErrorCode == 0 {
		e.ErrorCode, e.ErrorMessage = errcode.Refusal(err)
	}
}

func entryOf(e security.QuotaEntity, entityTypes []string) entry {
	result := entry{Entity: make([]component, len(entityTypes))}
	for i, kind := range entityTypes {
		result.Entity[i] = component{Type: kind, Name: e[kind]}
	}
	return result
}

// entityKey returns a string that identifies an entity uniquely: its types and names, each
// prefixed with its length.
func entityKey(e security.QuotaEntity, entityTypes []string) string {
	var b strings.Builder
	for _, kind := range entityTypes {
		fmt.Fprintf(&b, "%d:%s", len(kind), kind)
		if name := e[kind]; name != nil {
			fmt.Fprintf(&b, "=%d:%s", len(*name), *name)
		}
	}
	return b.String()
}

// describe formats an entity as Kafka's error messages do.
func describe(e security.QuotaEntity, entityTypes []string) string {
	parts := make([]string, len(entityTypes))
	for i, kind := range entityTypes {
		name := "null"
		if e[kind] != nil {
			name = *e[kind]
		}
		parts[i] = kind + "=" + name
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

// The memory reserved for handling a request and for its response, in bytes, excluding names.
const (
	entryMemory = 1024 + int64(unsafe.Sizeof(security.QuotaChange{})+unsafe.Sizeof(entry{}))
	partMemory  = 256 // per entity component or quota: in a map, in the response and in the store
)

// requestMemory returns the memory needed to handle a request. The factors 6 and 4 allow for the
// copies of each name: in the response, its error message, the map key and the stored value.
func requestMemory(req *request) int64 {
	size := int64(len(req.Entries)) * entryMemory
	for i := range req.Entries {
		e := &req.Entries[i]
		size += int64(len(e.Entity)+len(e.Ops)) * partMemory
		for j := range e.Entity {
			size += 6 * int64(len(e.Entity[j].Type))
			if name := e.Entity[j].Name; name != nil {
				size += 6 * int64(len(*name))
			}
		}
		for j := range e.Ops {
			size += 4 * int64(len(e.Ops[j].Key))
		}
	}
	return size
}
