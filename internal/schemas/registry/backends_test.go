package registry

import "github.com/iggykafka/gateway/core/backend/iggy"

// The registry finds these interfaces at run time, so a renamed method would otherwise go unnoticed.
var (
	_ standbyBackend = (*iggy.Store)(nil)
	_ leasedBackend  = (*iggy.Store)(nil)
)
