package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// advertisedTracker is a client hook that finds the brokers which the cluster advertises at an
// address that has never worked. The client's own errors name no address.
type advertisedTracker struct {
	mu        sync.Mutex
	bootstrap string          // an address that has responded
	reached   map[string]bool // by advertised address; false if every attempt has failed
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (a *advertisedTracker) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reached == nil {
		a.reached = map[string]bool{}
	}
	switch isBootstrap := broker.NodeID < 0; {
	case err == nil:
		a.reached[address] = true
		if isBootstrap {
			a.bootstrap = address
		}
	case !isBootstrap && !a.reached[address] && !errors.Is(err, context.Canceled) && !errors.Is(err, kgo.ErrClientClosed):
		a.reached[address] = false
	}
}

// explain adds the hint, if there is one, to the error of a command.
func (a *advertisedTracker) explain(err error) error {
	if hint := a.hint(); err != nil && hint != nil {
		return errors.Join(err, hint)
	}
	return err
}

// hint names the unreachable addresses and the remedy. It returns nil if there are none.
func (a *advertisedTracker) hint() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	failed := slices.DeleteFunc(slices.Sorted(maps.Keys(a.reached)), func(address string) bool { return a.reached[address] })
	if len(failed) == 0 {
		return nil
	}
	return fmt.Errorf("%s responds, but sends clients to %s, where the connection fails; "+
		"if that broker is running, set its key advertise (advertised.listeners in Kafka) to an address that this machine can reach",
		a.bootstrap, strings.Join(failed, ", "))
}
