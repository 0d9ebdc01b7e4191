package gatewaytest

import (
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/internal/requests/faults"
)

// Fault is a rule that selects requests, and fails, delays or disconnects them.
type Fault struct {
	// API is the name of a Kafka API, such as "Produce". "*" selects every API, for Close and Delay.
	API string
	// Topic, Group and ClientID narrow the selection if they are not empty. A topic needs the API
	// Produce, Fetch, ListOffsets, OffsetCommit or Metadata, and the request's other topics get no error.
	Topic, Group, ClientID string
	// Partition narrows a Topic to one partition, such as new(int32(0)), except for Metadata.
	Partition *int32

	// Skip is the number of selected requests that pass before the rule fires.
	Skip int
	// Times is how often the rule fires. With 0, it fires until it is cleared.
	Times int

	// Error is the name of a Kafka error, such as "NOT_LEADER_OR_FOLLOWER". The request gets it, and is not applied.
	Error string
	// Delay holds the request up, before any error or close. Clearing the rule ends it.
	Delay time.Duration
	// Close closes the connection without a response.
	Close bool
	// After applies the request first, so that Delay and Close affect only its response. For Produce,
	// it also works with Error, which then replaces only a success.
	After bool
}

// Faults adds rules to the gateway that was started with [InjectFaults]. A restart clears them.
type Faults struct{ rules atomic.Pointer[faults.Rules] }

// InjectFaults turns fault injection on, and connects f to the gateway.
//
//	var faults gatewaytest.Faults
//	addr := gatewaytest.Start(t, gatewaytest.InjectFaults(&faults))
//	rule := faults.Add(t, gatewaytest.Fault{API: "Produce", Error: "NOT_ENOUGH_REPLICAS", Skip: 2, Times: 1})
func InjectFaults(f *Faults) fx.Option {
	return newOption(func(s *setup) {
		s.config.Faults = true
		s.modules = append(s.modules, fx.Invoke(f.rules.Store))
	})
}

// Add applies a rule to the requests that arrive from now on. The test fails if the rule could never fire.
func (f *Faults) Add(t testing.TB, fault Fault) *FaultRule {
	t.Helper()
	rules := f.rules.Load()
	if rules == nil {
		t.Fatalf("gatewaytest: no gateway was started with InjectFaults for these Faults")
	}
	added, err := rules.Add(faults.Rule{
		API: fault.API, Topic: fault.Topic, Partition: fault.Partition, Group: fault.Group, ClientID: fault.ClientID,
		Skip: fault.Skip, Times: fault.Times,
		Error: fault.Error, Delay: faults.Duration(fault.Delay), Close: fault.Close, After: fault.After,
	})
	if err != nil {
		t.Fatalf("gatewaytest: the fault is refused: %v", err)
	}
	return &FaultRule{rules, added}
}

// FaultRule is a [Fault] that has been added to a gateway.
type FaultRule struct {
	rules *faults.Rules
	added *faults.AcceptedRule
}

// Fired returns the number of requests that the rule has acted on.
func (r *FaultRule) Fired() int { return r.added.Status().Fired }

// Clear removes the rule.
func (r *FaultRule) Clear() { r.rules.Clear(r.added) }
