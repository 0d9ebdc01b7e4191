// Package coordinatortest provides test doubles and a conformance suite for group coordinators.
//
//   - [Fake] is a coordinator with scripted results, for handler tests.
//
//   - [Module] puts any coordinator into a gateway under test.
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
