// Package handlertest tests the handler of a Kafka API without a gateway or a network connection. A handler's
// package usually has these four tests:
//
//	func TestConform(t *testing.T)   { handlertest.Conform(t, h) }
//	func TestReadme(t *testing.T)    { handlertest.Readme(t, h, "README.md") }
//	func TestScenarios(t *testing.T) { handlertest.Scenarios(t, "testdata", open) }
//	func Fuzz(f *testing.F)          { handlertest.Fuzz(f, h) }
//
// [Conform] and [Fuzz] check that the handler's request schema, a guard.Schema, agrees with the codec, which
// is franz-go's package kmsg. [Readme] checks the handler's documentation, and [Scenarios] compares its
// responses with golden files.
//
// # Calling a handler directly
//
// A test can also pass a [handler.Call] of its own to Handle or to [Answer]. Always set its MaxFrame, because
// a handler that checks the size of its response refuses every response if that limit is 0. Only [Scenarios],
// [Spent] and [Gone] set it for you.
//
//	call := handler.Call{MaxFrame: 1 << 20, Access: handlertest.Allowing("describe:group:g")}
//	text := handlertest.Answer(t.Context(), h, call, req)
//
// The other fields of the call are optional. [Access] is a fake authorizer, [Account] is a fake quota, and
// [Memory] and [Charges] are fake memory budgets.
package handlertest
