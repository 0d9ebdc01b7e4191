package clusterhealth

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// checkGateways finds the gateways that are down. One that has just failed is still a broker, and
// does not respond. Once its lease has ended, the others list it as fenced.
func (e *examination) checkGateways(ctx context.Context, m *kmsg.MetadataResponse) {
	if m.ControllerID < 0 {
		e.add(gateways, Fail, "", "there is no controller, so groups, transactions and admin requests wait")
	}
	fenced := map[int32]string{}
	var all sync.WaitGroup
	for _, b := range m.Brokers {
		all.Go(func() {
			address := net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
			var resp *kmsg.DescribeClusterResponse
			err := e.listProblems(ctx, e.gateway(b.NodeID))
			if err == nil || denied(err) { // listStored reports a missing permission
				resp, err = (&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: true}).RequestWith(ctx, e.gateway(b.NodeID))
			}
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			if err != nil {
				e.add(gateways, Fail, gatewayName(b.NodeID), "does not respond at %s: %s", address, brief(err))
				return
			}
			e.listStored(ctx, b.NodeID)
			e.mu.Lock()
			defer e.mu.Unlock()
			e.up[b.NodeID] = address
			for _, other := range resp.Brokers {
				if other.IsFenced {
					fenced[other.NodeID] = net.JoinHostPort(other.Host, fmt.Sprint(other.Port))
				}
			}
		})
	}
	all.Wait()
	for id, address := range fenced {
		if !e.explained[gatewayName(id)] {
			absent := problem.Absent(id)
			e.add(gateways, Fail, gatewayName(id), "%s, and was at %s; %s", absent.Message, address, absent.Remedy)
		}
	}
	e.summary[gateways] = english.Plural(len(e.up), "gateway is", "gateways are") + " up"
}

func gatewayName(id int32) string { return fmt.Sprint("gateway ", id) }

// listStored notes the topics that a gateway has. Metadata silently leaves out those that the user
// may not describe, but DescribeLogDirs does not.
func (e *examination) listStored(ctx context.Context, id int32) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, e.gateway(id))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case denied(err):
		e.add(partitions, Unknown, "", "topics may be hidden from this user, which cannot be told without DESCRIBE on the cluster")
		return
	case err != nil:
		e.add(partitions, Unknown, gatewayName(id), "does not list its partitions: %s", brief(err))
		return
	}
	e.mu.Lock()
	explained := e.storageListed[id]
	e.mu.Unlock()
	for _, dir := range resp.Dirs {
		if err := kerr.ErrorForCode(dir.ErrorCode); err != nil && !explained {
			e.add(partitions, Fail, gatewayName(id), "cannot use its storage: %s; see its log", brief(err))
		}
		for _, t := range dir.Topics {
			e.mu.Lock()
			e.stored[t.Topic] = true
			e.mu.Unlock()
		}
	}
}
