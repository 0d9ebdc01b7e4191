package topicadmin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/requests/outcome"
)

// AuditCreation records the automatic creation of a topic, unless its error code shows that it
// has failed.
func AuditCreation(call handler.Call, key kmsg.Key, topic string, code int16) {
	change := security.Change{ResourceType: "TOPIC", Resource: topic, Details: []string{"created automatically"}, Outcome: outcome.Of(code)}
	switch change.Outcome {
	case security.ChangeRefused:
		return
	case security.ChangeUnknown:
		change.Errors = []int16{code}
	}
	call.AuditChange(key, change)
}
