// Package coordinatortest provides test doubles and a conformance suite for group coordinators.
//
//   - [Fake] is a coordinator with scripted results. [OverMemory] returns one that is a real coordinator, except
//     for the methods that a test overrides.
//
//   - [Ledger] stores the groups of a durable coordinator in memory.
//
//   - [Module] provides a coordinator to a gateway whose parts a test lists itself. To put one into a
//     gateway from gatewaytest.Start, use gatewaytest.Coordinator.
//
//   - [Conform] is the suite that every coordinator must pass.
//
// For example:
//
//	func TestConform(t *testing.T) {
//		coordinatortest.Conform(t, func(_ *testing.T, cfg coordinator.Config) coordinator.Coordinator {
//			return memory.New(cfg)
//		})
//	}
package coordinatortest
