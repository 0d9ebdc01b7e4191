package coordinators

import (
	"reflect"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
)

// logMissingProtocols logs the group protocols that a coordinator lacks. That is a warning if a wrapper
// may hide them by mistake, because clients would only see that the APIs are not supported.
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
	if c == nil || missing == nil {
		return
	}
	const message = "the group coordinator does not serve some group protocols"
	if holdsCoordinator(innermost(c)) {
		log.Warn(message+"; if it wraps another coordinator, give it the method Unwrap", zap.Strings("protocols", missing))
	} else {
		log.Info(message, zap.Strings("protocols", missing))
	}
}

// innermost returns the last coordinator that coordinator.As would search.
func innermost(c coordinator.Coordinator) coordinator.Coordinator {
	switch wrapper := c.(type) {
	case coordinator.Wrapper:
		return innermost(wrapper.Unwrap())
	case interface {
		Unwrap() []coordinator.Coordinator
	}:
		if inner := wrapper.Unwrap(); len(inner) > 0 {
			return innermost(inner[len(inner)-1])
		}
	}
	return c
}

// holdsCoordinator reports whether c is a struct with another coordinator in a field.
func holdsCoordinator(c coordinator.Coordinator) bool {
	value := reflect.Indirect(reflect.ValueOf(c))
	if value.Kind() != reflect.Struct {
		return false
	}
	for _, field := range reflect.VisibleFields(value.Type()) {
		if field.Type.Implements(reflect.TypeFor[coordinator.Coordinator]()) {
			return true
		}
	}
	return false
}
