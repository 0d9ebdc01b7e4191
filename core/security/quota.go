package security

import (
	"context"
	"time"
)

// QuotaKind identifies what a quota limits.
type QuotaKind uint8

// The kinds of quota, each with Kafka's name for it and its unit.
const (
	NoQuota          QuotaKind = iota
	ProducedBytes              // producer_byte_rate, in bytes a second
	FetchedBytes               // consumer_byte_rate, in bytes a second
	RequestTime                // request_percentage, in percent of one processor's time
	PartitionChanges           // controller_mutation_rate, in partitions a second (KIP-599)
)

// QuotaKinds are all kinds but NoQuota.
var QuotaKinds = []QuotaKind{ProducedBytes, FetchedBytes, RequestTime, PartitionChanges}

// ConnectionRateQuota is Kafka's name for the quota on new connections from an IP address.
const ConnectionRateQuota = "connection_creation_rate"

// String is Kafka's name of the quota; "" for NoQuota.
func (k QuotaKind) String() string {
	switch k {
	case ProducedBytes:
		return "producer_byte_rate"
	case FetchedBytes:
		return "consumer_byte_rate"
	case RequestTime:
		return "request_percentage"
	case PartitionChanges:
		return "controller_mutation_rate"
	}
	return ""
}

// Quotas tracks clients' usage against their quotas (KIP-13, KIP-124, KIP-219). It is called for
// every request, from many goroutines at once, and must not block. Every implementation must pass
// securitytest.Bounds. One that also implements [QuotaList] must pass all of securitytest.Quotas.
type Quotas interface {
	// Use records a client's usage. amount is in bytes, in seconds for RequestTime, or in
	// partitions for PartitionChanges. Use returns how long to throttle the client, rounded to
	// whole milliseconds, or zero for no throttling. A negative amount refunds usage that was
	// recorded in advance but did not occur.
	Use(who Requester, kind QuotaKind, amount float64) time.Duration
	// TryUse is like Use for an operation that can be rejected. If the client is already over its
	// quota, TryUse records nothing and returns how long the client must wait. Otherwise it records
	// the usage and returns zero.
	TryUse(who Requester, kind QuotaKind, amount float64) time.Duration
	// Most returns the burst size: the largest amount that an idle client can use at once without
	// exceeding its quota. It returns +Inf if no quota applies.
	Most(who Requester, kind QuotaKind) float64
	// ConnectionRate returns how many connections per second an IP address may open, or 0 for no
	// limit. This is the connection_creation_rate quota of the entity type "ip" (KIP-612).
	ConnectionRate(host string) float64
}

// QuotaEntity identifies the clients to which a quota applies. It maps entity types to names. The
// types are "user", "client-id" or both, or else "ip" alone. A nil name means the default entity of
// that type.
type QuotaEntity map[string]*string

// QuotaValues holds the quotas of one entity, keyed by Kafka's quota names.
type QuotaValues map[string]float64

// QuotaEntry is one entity that has quotas.
type QuotaEntry struct {
	Entity QuotaEntity
	Values QuotaValues
}

// QuotaChange sets quotas of one entity; a nil value removes one.
type QuotaChange struct {
	Entity QuotaEntity
	Values map[string]*float64
}

// QuotaFilter matches entities that have the entity type Type. If Any is set, every name matches,
// including the default. Otherwise the name must equal Value, where nil means the default entity.
type QuotaFilter struct {
	Type  string
	Value *string
	Any   bool
}

// QuotaList manages quotas for the APIs DescribeClientQuotas and AlterClientQuotas (KIP-546). If a
// method returns a *[Refusal] or a *kerr.Error, the client receives its code and message.
type QuotaList interface {
	// DescribeQuotas returns the entities that match every filter, sorted. If strict is set, it
	// omits entities that also have a type that no filter names.
	DescribeQuotas(ctx context.Context, filters []QuotaFilter, strict bool) ([]QuotaEntry, error)
	// AlterQuotas applies the changes and returns one error per change, nil for success. If
	// validateOnly is set, it validates the changes without applying them.
	AlterQuotas(ctx context.Context, changes []QuotaChange, validateOnly bool) []error
}
