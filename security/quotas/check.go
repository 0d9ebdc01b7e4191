package quotas

import (
	"maps"
	"math"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/security"
)

// valueRange describes the values that are valid for one quota key. All must be positive. If max is
// set, they must also be integers that do not exceed it.
type valueRange struct {
	max      float64 // 0: unbounded, and fractions are allowed
	typeName string  // the Kafka type whose largest value is max, for messages
}

var (
	anyNumber = valueRange{}
	longs     = valueRange{math.MaxInt64, "a LONG"}
	ints      = valueRange{math.MaxInt32, "an INT"}
)

// clientQuotas has the valid quota keys for users and client IDs, and addressQuotas has those for IP
// addresses.
var (
	clientQuotas = map[string]valueRange{
		security.ProducedBytes.String():    longs,
		security.FetchedBytes.String():     longs,
		security.RequestTime.String():      anyNumber,
		security.PartitionChanges.String(): anyNumber,
	}
	addressQuotas = map[string]valueRange{security.ConnectionRateQuota: ints}
)

// Check validates a quota change. The error is a security.Refusal, which holds
// the error code and message that Kafka would return. An IP entity must be a
// literal address: host names are not resolved.
func Check(c security.QuotaChange) error {
	validKeys, err := checkEntity(c.Entity)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(c.Values)) {
		if value := c.Values[key]; value != nil {
			if err := checkValue(validKeys, key, *value); err != nil {
				return err
			}
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return security.Refuse(kerr.InvalidRequest, format, args...)
}

// maxEntityLength is the maximum length of an entity's user, client ID or
// address, in bytes.
const maxEntityLength = 4096

// checkEntity validates an entity, which says whom a quota applies to: a user, a client ID, both,
// or an IP address. It returns the quota keys that are valid for the entity.
func checkEntity(e security.QuotaEntity) (map[string]valueRange, error) {
	if len(e) == 0 {
		return nil, invalid("Invalid empty client quota entity")
	}
	for _, kind := range slices.Sorted(maps.Keys(e)) {
		switch kind {
		case userType, clientType, ipType:
		default:
			return nil, invalid("Unhandled client quota entity type: %s", kind)
		}
		name := e[kind]
		switch {
		case name == nil: // the default entity of this type
		case *name == "":
			return nil, invalid("Empty %s not supported", kind)
		case len(*name) > maxEntityLength:
			return nil, invalid("A %s of %d bytes is not supported, limit %d", kind, len(*name), maxEntityLength)
		}
	}
	ip, isIP := e[ipType]
	if !isIP {
		return clientQuotas, nil
	}
	if len(e) > 1 {
		return nil, invalid("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId")
	}
	if ip != nil {
		if _, err := netip.ParseAddr(*ip); err != nil {
			return nil, invalid("%s is not a valid IP or resolvable host.", *ip)
		}
	}
	return addressQuotas, nil
}

// integerTolerance is the largest fractional part that is accepted in a value that must be an
// integer.
const integerTolerance = 1e-6

func checkValue(validKeys map[string]valueRange, key string, v float64) error {
	r, ok := validKeys[key]
	switch {
	case !ok:
		return invalid("Invalid configuration key %s", key)
	case math.IsNaN(v) || math.IsInf(v, 0):
		return invalid("Quota %s must be a finite number", key)
	case v <= 0:
		return invalid("Quota %s must be greater than 0", key)
	case r.max == 0:
		return nil
	case v > r.max:
		return invalid("Proposed value for %s is too large for %s.", key, r.typeName)
	case math.Abs(math.Trunc(v)-v) > integerTolerance:
		return invalid("%s cannot be a fractional value.", key)
	}
	return nil
}
