package quotas

import (
	"net/netip"

	"github.com/iggykafka/gateway/core/security"
)

// Kafka's names for the entity types.
const (
	userType   = "user"
	clientType = "client-id"
	ipType     = "ip"
)

// index finds the quota of a client. It is immutable. Quotas are positive, so 0
// means none.
type index struct {
	kinds       [security.PartitionChanges + 1]levels // by quota kind; PartitionChanges is the highest
	addresses   map[netip.Addr]float64                // connection rate quotas, by IP address
	defaultRate float64                               // the connection rate quota of all other addresses
}

// levels are the quotas of one kind, such as produced bytes, in Kafka's order of precedence: the
// first match applies. In field names, anyUser and anyClient stand for Kafka's default entities:
// userAnyClient has the quotas for a named user with the default client ID. The field configured is
// the fallback from the gateway's configuration.
type levels struct {
	hasAny bool // at least one quota is set

	pairs            map[pair]float64
	userAnyClient    map[string]float64
	users            map[string]float64
	anyUserClient    map[string]float64
	anyUserAnyClient float64
	anyUser          float64
	clients          map[string]float64
	anyClient        float64
	configured       float64
}

type pair struct{ user, client string }

// appliedQuota is the quota that applies to a client. byUser and byClient say how usage is counted
// against it: separately for each user, for each client ID, or for each pair of both.
type appliedQuota struct {
	quota            float64 // 0: none
	byUser, byClient bool
}

// find returns the quota of a client. An empty user name or client ID matches
// no quota of that type, not even the default.
func (l *levels) find(user, client string) appliedQuota {
	// The two booleans in each result are byUser and byClient.
	if user != "" {
		if client != "" {
			if q := l.pairs[pair{user, client}]; q > 0 {
				return appliedQuota{q, true, true}
			}
			if q := l.userAnyClient[user]; q > 0 {
				return appliedQuota{q, true, true}
			}
		}
		if q := l.users[user]; q > 0 {
			return appliedQuota{q, true, false}
		}
		if client != "" {
			if q := l.anyUserClient[client]; q > 0 {
				return appliedQuota{q, true, true}
			}
			if l.anyUserAnyClient > 0 {
				return appliedQuota{l.anyUserAnyClient, true, true}
			}
		}
		if l.anyUser > 0 {
			return appliedQuota{l.anyUser, true, false}
		}
	}
	if client != "" {
		if q := l.clients[client]; q > 0 {
			return appliedQuota{q, false, true}
		}
		if l.anyClient > 0 {
			return appliedQuota{l.anyClient, false, true}
		}
	}
	return appliedQuota{l.configured, true, true}
}

// newIndex indexes the stored entries and the configured defaults.
func newIndex(entries map[string]security.QuotaEntry, c Config) *index {
	ix := &index{addresses: map[netip.Addr]float64{}, defaultRate: c.ConnectionCreationRate}
	for _, kind := range security.QuotaKinds {
		l := &ix.kinds[kind]
		*l = levels{
			pairs: map[pair]float64{}, userAnyClient: map[string]float64{}, users: map[string]float64{},
			anyUserClient: map[string]float64{}, clients: map[string]float64{}, configured: c.rateOf(kind),
		}
		l.hasAny = l.configured > 0
		for _, e := range entries {
			if q := e.Values[kind.String()]; q > 0 {
				l.hasAny = true
				l.add(e.Entity, q)
			}
		}
	}
	for _, e := range entries {
		q, has := e.Values[security.ConnectionRateQuota]
		ip, isIP := e.Entity[ipType]
		switch {
		case !has || !isIP:
		case ip == nil:
			ix.defaultRate = q
		default:
			if addr, err := netip.ParseAddr(*ip); err == nil {
				ix.addresses[addr.Unmap()] = q
			}
		}
	}
	return ix
}

// add stores the quota of an entity at its level. A nil name in the entity means the default.
func (l *levels) add(e security.QuotaEntity, quota float64) {
	user, byUser := e[userType]
	client, byClient := e[clientType]
	switch {
	case byUser && byClient && user != nil && client != nil:
		l.pairs[pair{*user, *client}] = quota
	case byUser && byClient && user != nil:
		l.userAnyClient[*user] = quota
	case byUser && byClient && client != nil:
		l.anyUserClient[*client] = quota
	case byUser && byClient:
		l.anyUserAnyClient = quota
	case byUser && user != nil:
		l.users[*user] = quota
	case byUser:
		l.anyUser = quota
	case byClient && client != nil:
		l.clients[*client] = quota
	case byClient:
		l.anyClient = quota
	}
}

// connectionRate returns the quota of an address in new connections per second, 0 for none.
func (ix *index) connectionRate(host string) float64 {
	if len(ix.addresses) > 0 {
		if addr, err := netip.ParseAddr(host); err == nil {
			if q, ok := ix.addresses[addr.Unmap()]; ok {
				return q
			}
		}
	}
	return ix.defaultRate
}
