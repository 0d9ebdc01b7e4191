package coordinators

import (
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
)

// logMissingProtocols warns about the group protocols that a coordinator lacks. The usual cause is a
// wrapper that hides them by mistake, and clients would only see that the APIs are not supported.
func logMissingProtocols(c coordinator.Coordinator, log *zap.Logger) {
	var missing []string
	if _, ok := coordinator.As[coordinator.ConsumerGroups](c); !ok {
		missing = append(missing, "consumer")
	}
	if _, ok := coordinator.As[coordinator.ShareGroups](c); !ok {
		missing = append(missing, "share")
	}
	if _, ok := coordinator.As[coordinator.StreamsGroups](c); !ok {
		missing = append(missing, "streams")
	}
	if c != nil && missing != nil {
		log.Warn("the group coordinator does not serve some group protocols; if it wraps another coordinator, give it the method Unwrap",
			zap.Strings("protocols", missing))
	}
}
