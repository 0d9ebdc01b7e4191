package handler

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// AuditChange records a change in the audit log, with the caller's identity. The dispatcher does
// this for Kafka's admin APIs. A handler calls it for any other change, such as the automatic
// creation of a topic.
func (c Call) AuditChange(key kmsg.Key, change security.Change) {
	if c.Audit != nil {
		who := security.Requester{Principal: c.Principal, Host: strings.TrimPrefix(c.Host, "/"), Listener: c.Listener.Name, ClientID: c.ClientID}
		c.Audit.Changed(who, key, change)
	}
}
