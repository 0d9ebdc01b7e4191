package topicadmin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// AuditCreation records the automatic creation of a topic, unless its error code shows that it
// has failed.
func AuditCreation(call handler.Call, key kmsg.Key, topic string, code int16) {
	change := security.Change{ResourceType: "TOPIC", Resource: topic, Details: []string{"created automatically"}, Outcome: security.ChangeMade}
	if code == kerr.RequestTimedOut.Code {
		change.Outcome, change.Errors = security.ChangeUnknown, []int16{code}
	} else if code != 0 {
		return
	}
	call.Changed(key, change)
}
