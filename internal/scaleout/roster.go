package scaleout

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file stores which active gateways a deployment has, with their racks. A gateway
// registers itself when it starts, and stays registered until an operator removes it, as a Kafka
// broker does. A membership therefore also knows the gateways that are down.
//
// A registration is a backend.Entries value.

// registration is stored as JSON, under the node ID.
type registration struct {
	Node      int32              `json:"node"`
	Rack      string             `json:"rack,omitempty"`
	Endpoints []backend.Endpoint `json:"endpoints"`
}

// Register stores a gateway's ID, rack and endpoints, unless they are stored already.
func Register(ctx context.Context, entries backend.Entries, g backend.Gateway) error {
	value, _ := json.Marshal(registration{g.ID, g.Rack, g.Endpoints}) // all fields encode
	stored, err := entries.Entries(ctx, format.KindGateway)
	if err != nil || bytes.Equal(stored[registrationName(g.ID)], value) {
		return err
	}
	return entries.ChangeEntries(ctx, format.KindGateway, map[string][]byte{registrationName(g.ID): value})
}

// Unregister removes a gateway's registration.
func Unregister(ctx context.Context, entries backend.Entries, id int32) error {
	return entries.ChangeEntries(ctx, format.KindGateway, map[string][]byte{registrationName(id): nil})
}

func registrationName(id int32) string { return strconv.Itoa(int(id)) }

// CompleteMembership adds the racks and the absent gateways to a membership that is being built. The keys
// of the stored registrations are ignored.
func CompleteMembership(m *backend.Membership, stored iter.Seq2[string, []byte]) {
	for _, value := range stored {
		var r registration
		if json.Unmarshal(value, &r) != nil {
			continue
		}
		if i := slices.IndexFunc(m.Gateways, func(g backend.Gateway) bool { return g.ID == r.Node }); i >= 0 {
			m.Gateways[i].Rack = r.Rack
		} else {
			m.Absent = append(m.Absent, backend.Gateway{ID: r.Node, Rack: r.Rack, Endpoints: r.Endpoints})
		}
	}
	slices.SortFunc(m.Absent, func(a, b backend.Gateway) int { return cmp.Compare(a.ID, b.ID) })
}
