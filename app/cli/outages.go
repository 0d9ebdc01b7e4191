package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outageTracker is a client hook that tracks which brokers are unreachable. The client retries
// silently, so a lost broker would otherwise look like an idle topic. A closed connection is
// not an outage: brokers close idle ones, and the client reconnects.
type outageTracker struct {
	advertised advertisedTracker // tells a wrong address from an outage

	mu       sync.Mutex
	down     map[string]bool // by address
	messages []string        // queued until report prints them
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (o *outageTracker) OnBrokerConnect(broker kgo.BrokerMetadata, took time.Duration, conn net.Conn, err error) {
	o.advertised.OnBrokerConnect(broker, took, conn, err)
	if !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed) {
		o.observe(broker, err)
	}
}

// OnBrokerRead implements kgo.HookBrokerRead. It detects a broker that has stopped responding.
func (o *outageTracker) OnBrokerRead(broker kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		o.observe(broker, errors.New("no response in time"))
	}
}

// observe records that a broker is down, or up if err is nil, and queues a message if that is a change.
func (o *outageTracker) observe(broker kgo.BrokerMetadata, err error) {
	if broker.NodeID < 0 { // a bootstrap address, which need not be a live broker
		return
	}
	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err != nil && !o.down[address]:
		if o.down == nil {
			o.down = map[string]bool{}
		}
		o.down[address] = true
		o.messages = append(o.messages, fmt.Sprintf("warning: lost the broker at %s: %v; retrying", address, simplifyError(err)))
		if hint := o.advertised.hint(); hint != nil {
			o.messages = append(o.messages, "note: "+hint.Error())
		}
	case err == nil && o.down[address]:
		delete(o.down, address)
		o.messages = append(o.messages, "note: reconnected to the broker at "+address)
	}
}

// report prints the changes since the last call.
func (o *outageTracker) report(w io.Writer) {
	o.mu.Lock()
	messages := o.messages
	o.messages = nil
	o.mu.Unlock()
	for _, message := range messages {
		fmt.Fprintln(w, "kafka-gateway:", printableMessage(message))
	}
}
