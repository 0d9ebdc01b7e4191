package doctor

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shownLeaderless is the maximum number of leaderless partitions that the report lists by name.
const shownLeaderless = 5

// leaders checks that every partition's leader is one of the brokers in the Metadata response. If
// there are several brokers, it also reports how many partitions each one leads.
func leaders(meta *kmsg.MetadataResponse) (findings []Finding) {
	const check = "leaders"
	countByLeader := map[int32]int{}
	for _, b := range meta.Brokers {
		countByLeader[b.NodeID] = 0
	}
	var leaderless []string
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			if _, listed := countByLeader[p.Leader]; listed {
				countByLeader[p.Leader]++
			} else if t.Topic != nil {
				leaderless = append(leaderless, fmt.Sprintf("%s/%d", *t.Topic, p.Partition))
			}
		}
	}
	if n := len(leaderless); n > 0 {
		slices.Sort(leaderless)
		if n > shownLeaderless {
			leaderless = append(leaderless[:shownLeaderless], "…")
		}
		findings = append(findings, found(check, Fail, fmt.Sprintf("%s no leader: %s", english.Plural(n, "partition has", "partitions have"), strings.Join(leaderless, ", ")),
			"if a gateway has just died, try again after twice iggy.lease_time; otherwise see the controller's log"))
	}
	if len(meta.Brokers) > 1 {
		if findings == nil {
			findings = append(findings, ok(check, "every partition has a leader"))
		}
		for _, b := range meta.Brokers {
			role := ""
			if b.NodeID == meta.ControllerID {
				role = ", the controller,"
			}
			findings = append(findings, ok(check, "node %d at %s%s leads %s", b.NodeID, brokerAddress(b), role, english.Plural(countByLeader[b.NodeID], "partition", "")))
		}
	}
	return findings
}

// sharedAddresses reports brokers that advertise the same address, such as that of a load balancer.
// Clients cannot choose between such brokers.
func sharedAddresses(brokers []kmsg.MetadataResponseBroker) (findings []Finding) {
	nodeByAddress := map[string]int32{}
	for _, b := range brokers {
		address := brokerAddress(b)
		if other, taken := nodeByAddress[address]; taken {
			findings = append(findings, found("advertised", Fail, fmt.Sprintf("nodes %d and %d both send clients to %s", other, b.NodeID, address),
				"set advertise to an address of its own on each gateway"))
		} else {
			nodeByAddress[address] = b.NodeID
		}
	}
	return findings
}

func brokerAddress(b kmsg.MetadataResponseBroker) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}
