package dispatch

import "github.com/iggykafka/gateway/core/handler"

// Handler returns the handler of an API inside all its middleware and record filters, or nil
// if the API is not served. A caller gets the response that a client would get, but must
// validate its request and set the call's Access itself.
func (t *Table) Handler(key int16) handler.Handler { return t.entries[key].Handler }
