package cli

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/clusterhealth"
	"github.com/iggykafka/gateway/internal/util/network"
)

// shortcut lets a command in a gateway's container reach that gateway. The gateway often advertises a port of the
// container's host, which cannot be reached from inside. So if the cluster has a single broker, the command dials
// its bootstrap address (the seed) in place of the advertised one.
type shortcut struct {
	local string   // the address of the gateway whose environment the command shares, or ""
	seeds sync.Map // the address to dial, by advertised address
}

// learn asks the client's only seed which address it advertises, if that seed is the local gateway or on loopback.
func (s *shortcut) learn(ctx context.Context, client *kgo.Client) {
	seeds, _ := client.OptValue(kgo.SeedBrokers).([]string)
	if s.local == "" || len(seeds) != 1 {
		return
	}
	if host, _, _ := net.SplitHostPort(seeds[0]); seeds[0] != s.local && !network.Loopback(host) {
		return
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil || len(resp.Brokers) != 1 {
		return // the command's own requests report an error
	}
	s.seeds.Store(net.JoinHostPort(resp.Brokers[0].Host, strconv.Itoa(int(resp.Brokers[0].Port))), seeds[0])
}

// resolve returns the address to dial for a broker.
func (s *shortcut) resolve(address string) string {
	if seed, ok := s.seeds.Load(address); ok {
		return seed.(string)
	}
	return address
}

// warnings returns a warning for each advertised address that the shortcut avoids and that accepts no connection.
// That is not a failure, because from inside a container a mapped port looks the same as a wrong address.
func (s *shortcut) warnings(ctx context.Context) (findings []clusterhealth.Finding) {
	dialer := net.Dialer{Timeout: time.Second}
	for key := range s.seeds.Range {
		advertised := key.(string)
		if conn, err := network.RedialIfRefused(dialer.DialContext)(ctx, "tcp", advertised); err == nil {
			_ = conn.Close() // nothing was written
			continue
		}
		findings = append(findings, clusterhealth.Finding{
			Check: "gateways", Status: clusterhealth.Warn,
			Message: "clients are sent to " + advertised + ", which cannot be reached from here; unless it is a port of the container's host, correct the key advertise",
		})
	}
	return findings
}
