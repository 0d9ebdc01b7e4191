package failover

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// victim is what a test kills. A server needs no fsync for that, because the page cache survives kill -9.
type victim struct {
	name            string
	gateway, server bool
}

var victims = []victim{{name: "gateway", gateway: true}, {name: "iggy", server: true}, {name: "both", gateway: true, server: true}}

// kill kills the victim and starts it again.
func (s *scene) kill(v victim) {
	if v.gateway {
		s.lone.Kill()
	}
	if v.server {
		s.server.Kill()
	}
	if v.gateway {
		s.lone.Start() // which waits for Iggy
	}
	if v.server {
		s.server.Start()
	}
	s.lone.AwaitReady()
}

// killAndReconnect is kill for a scene without a workload. It returns a new client once the gateway has reached Iggy.
func (s *scene) killAndReconnect(v victim, options ...kgo.Opt) *kadm.Client {
	s.t.Helper()
	s.kill(v)
	admin := kadm.NewClient(newClient(s.t, s.bootstrap(), options...))
	await(s.t, "the gateway to reconnect to Iggy", func() bool {
		dirs, err := admin.DescribeAllLogDirs(s.t.Context(), nil)
		connected := err == nil
		dirs.Each(func(dir kadm.DescribedLogDir) { connected = connected && dir.Err == nil })
		return connected
	})
	return admin
}

// TestKill deletes records before each kill. They stay deleted, and a durable group keeps its members.
func TestKill(t *testing.T) { testKill(t, realServer, len(victims)) }

func testKill(t *testing.T, start iggytest.Start, kills int) {
	eachCoordinator(t, func(t *testing.T, coordinator string) {
		s := startBasic(t, start(t, iggytest.NoFsync()), coordinator)
		members := s.basic.Generations.Members()
		for i := range kills {
			s.basic.Trim(t)
			time.Sleep(rand.N(time.Second)) // The kill can come at any moment.
			v := victims[i%len(victims)]
			s.survive(v.name+": kill -9", func() { s.kill(v) })
			if s.durable {
				require.Equal(t, members, s.basic.Generations.Members(), "the coordinator has forgotten a member")
			}
		}
		s.verify()
	})
}
