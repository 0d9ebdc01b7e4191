package several

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

const (
	// timeout only keeps a test from hanging.
	timeout = 2 * time.Minute
	// responseTimeout is when a gateway counts as silent.
	responseTimeout = 10 * time.Second
	metadataVersion = 12
)

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

// View is one gateway's response to Metadata, without the internal topics.
type View struct {
	Controller int32
	// Brokers has the address of each node ID.
	Brokers map[int32]string
	Leaders map[Partition]backend.Leader
}

// ViewOf asks the gateway at an address, and no other.
func ViewOf(addr string) (View, error) {
	conn, err := rawclient.Dial(addr, "observer")
	if err != nil {
		return View{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return View{}, err
	}
	response, err := conn.Call(&kmsg.MetadataRequest{Version: metadataVersion})
	if err != nil {
		return View{}, err
	}
	metadata := response.(*kmsg.MetadataResponse)
	v := View{Controller: metadata.ControllerID, Brokers: map[int32]string{}, Leaders: map[Partition]backend.Leader{}}
	for _, b := range metadata.Brokers {
		v.Brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if !topic.IsInternal {
				v.Leaders[Partition{*topic.Topic, p.Partition}] = backend.Leader{ID: p.Leader, Epoch: p.LeaderEpoch}
			}
		}
	}
	return v, nil
}

// LedBy returns the partitions of a gateway.
func (v View) LedBy(id int32) (partitions []Partition) {
	for p, leader := range v.Leaders {
		if leader.ID == id {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// MovedSince returns the partitions whose leader or leader epoch has changed.
func (v View) MovedSince(earlier View) (partitions []Partition) {
	for p, leader := range earlier.Leaders {
		if v.Leaders[p] != leader {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// Settle waits until some gateways, given by node ID and address, are all that there are, have the
// same view, and share the partitions evenly.
func Settle(t testing.TB, gateways map[int32]string) View {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(50 * time.Millisecond) {
		v, err := commonView(gateways)
		if err == nil {
			err = v.checkSpread()
		}
		if err == nil {
			return v
		}
		require.True(t, time.Now().Before(deadline), "the gateways %v do not settle: %v", gateways, err)
	}
}

func commonView(gateways map[int32]string) (common View, _ error) {
	for id, addr := range gateways {
		v, err := ViewOf(addr)
		switch {
		case err != nil:
			return v, fmt.Errorf("gateway %d: %w", id, err)
		case !maps.Equal(v.Brokers, gateways) || gateways[v.Controller] == "":
			return v, fmt.Errorf("gateway %d has the brokers %v and the controller %d", id, v.Brokers, v.Controller)
		case common.Brokers != nil && (v.Controller != common.Controller || !maps.Equal(v.Leaders, common.Leaders)):
			return v, fmt.Errorf("gateway %d has the view %v, and another %v", id, v, common)
		}
		common = v
	}
	return common, nil
}

func (v View) checkSpread() error {
	var counts []int
	led := 0
	for id := range v.Brokers {
		n := len(v.LedBy(id))
		counts, led = append(counts, n), led+n
	}
	if led < len(v.Leaders) || slices.Max(counts)-slices.Min(counts) > 1 {
		return fmt.Errorf("the partitions are not spread evenly: %v", v.Leaders)
	}
	return nil
}
