package traffic

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// This file reports the busiest clients of all gateways.

// ListedClients is the length of a report of clients.
const ListedClients = 20

// ClientsField is the tagged field of DescribeCluster that asks for the busiest clients, and that has them in the response.
const ClientsField protocol.JSONField[ClientQuery, ClientReport] = 20004

// Grouping says what the rows of a report have in common.
type Grouping string

// The groupings. The rows of ByUser and ByHost sum up all reported topics.
const (
	ByClient Grouping = ""
	ByUser   Grouping = "user"
	ByHost   Grouping = "host"
)

// ClientQuery selects a report of clients.
type ClientQuery struct {
	Topic string   `json:"topic,omitempty"` // empty for all topics
	By    Grouping `json:"by,omitempty"`
}

// Source is whose traffic a row has. The fields that its grouping sums up are empty.
type Source struct {
	User     string `json:"user"`
	ClientID string `json:"client_id"`
	Host     string `json:"host"`
	Topic    string `json:"topic"`
	// Others marks the sum of the clients that were too many to count separately.
	Others bool `json:"others"`
}

func (s Source) groupedBy(by Grouping) Source {
	switch by {
	case ByUser:
		return Source{User: s.User, Others: s.Others}
	case ByHost:
		return Source{Host: s.Host, Others: s.Others}
	}
	return s
}

func (s Source) compare(other Source) int {
	return cmp.Or(cmp.Compare(s.Topic, other.Topic), cmp.Compare(s.User, other.User), cmp.Compare(s.ClientID, other.ClientID), cmp.Compare(s.Host, other.Host))
}

// Client is a row of a report, with its average over the last minute.
type Client struct {
	Source
	Rates
	// Throttled is set if a quota has delayed any of the client's requests in that minute.
	Throttled bool `json:"throttled"`
}

// ClientReport has the busiest clients.
type ClientReport struct {
	// Clients has those that write most, and then those that read most.
	Clients []Client `json:"clients"`
	// Omitted is the number of further rows.
	Omitted int `json:"omitted"`
	// Unknown has the node IDs of the gateways whose share is missing, wholly or in part.
	Unknown []int32 `json:"unknown_gateways"`
}

// clientShare is the last minute of one gateway's clients. It travels between gateways.
type clientShare struct {
	Intervals int
	Rows      []clientRow
	Unknown   []int32
}

type clientRow struct {
	Source
	Flow
	Throttled bool
}

// remoteClients asks another gateway for its clients in a topic, or in all for the empty name.
const remoteClients peer.Method[string, clientShare] = "traffic.Clients"

// ownClients returns this gateway's share. What a topic's rows do not add up to is that of the other clients.
func (m *Meter) ownClients(topic string) clientShare {
	m.mu.Lock()
	defer m.mu.Unlock()
	share := clientShare{Intervals: m.intervals, Unknown: m.departed(rateIntervals)}
	rest := map[uuid.UUID]Flow{}
	for id, t := range m.topics {
		if topic == "" || t.name == topic {
			rest[id] = t.history.lastMinute()
		}
	}
	for k, r := range m.rows.byKey {
		flow := sum(r.minute[:])
		if others, selected := rest[r.topic]; selected && flow != (Flow{}) {
			names := k.client.Names()
			source := Source{User: names.User.String(), ClientID: names.ClientID, Host: names.Host, Topic: m.topics[r.topic].name}
			share.Rows = append(share.Rows, clientRow{source, flow, r.throttledFor > 0})
			rest[r.topic] = others.minus(flow)
		}
	}
	for id, flow := range rest {
		if flow != (Flow{}) {
			share.Rows = append(share.Rows, clientRow{Source: Source{Topic: m.topics[id].name, Others: true}, Flow: flow})
		}
	}
	return share
}

// Clients returns the busiest clients of all active gateways, in the topics for which visible returns true.
func (m *Meter) Clients(ctx context.Context, q ClientQuery, visible func(topic string) bool) ClientReport {
	shares, unknown := gather(ctx, m, remoteClients, q.Topic)
	shares = append(shares, m.ownClients(q.Topic))
	intervals := 0
	shown := map[string]bool{}
	merged := map[Source]clientRow{}
	for _, share := range shares {
		intervals = max(intervals, share.Intervals)
		unknown = append(unknown, share.Unknown...)
		for _, r := range share.Rows {
			if _, checked := shown[r.Topic]; !checked {
				shown[r.Topic] = visible(r.Topic)
			}
			if shown[r.Topic] {
				r.Source = r.groupedBy(q.By)
				r.add(merged[r.Source].Flow)
				r.Throttled = r.Throttled || merged[r.Source].Throttled
				merged[r.Source] = r
			}
		}
	}
	report := ClientReport{Clients: []Client{}, Unknown: lists.Set(unknown)}
	for _, r := range busiest(slices.Collect(maps.Values(merged))) {
		report.Clients = append(report.Clients, Client{r.Source, r.per(min(intervals, rateIntervals)), r.Throttled})
	}
	report.Omitted = len(merged) - len(report.Clients)
	return report
}

// busiest selects the rows of a report. Every group that reads a flooded topic moves at least as many bytes as the flooding
// producer, so writers and readers are ranked separately, and each get at least half of the rows.
func busiest(all []clientRow) []clientRow {
	byBytesIn := func(a, b clientRow) int {
		return cmp.Or(cmp.Compare(b.BytesIn, a.BytesIn), cmp.Compare(b.BytesOut, a.BytesOut), a.compare(b.Source))
	}
	slices.SortFunc(all, byBytesIn)
	if len(all) <= ListedClients {
		return all
	}
	rest := all[ListedClients/2:]
	slices.SortStableFunc(rest, func(a, b clientRow) int { return cmp.Compare(b.BytesOut, a.BytesOut) })
	readers := 0
	for readers < ListedClients/2 && rest[readers].BytesOut > 0 {
		readers++
	}
	slices.SortFunc(rest[readers:], byBytesIn)
	all = all[:ListedClients]
	slices.SortFunc(all, byBytesIn)
	return all
}
