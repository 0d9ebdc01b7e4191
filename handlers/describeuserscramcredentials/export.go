package describeuserscramcredentials

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// A replica is a gateway that copies another cluster, including its users. Kafka's response has no salts or keys, so
// a replica asks for those in a private tagged field. This file decides who gets that "export", and audits it.

// exportAudit is the optional capability of a security.Audit to record requests for credentials.
type exportAudit interface {
	Exported(who security.Requester, users int, refusal string)
}

// exporter gives a replica the credentials of all users. The zero value gives them to nobody.
type exporter struct {
	policy mirror.CredentialPolicy
	audit  exportAudit    // may be nil
	visits *mirror.Visits // records the time of the last export; may be nil
}

// export returns the credentials of all users. If the caller may not have them, it sets out.Refusal instead.
func (e exporter) export(ctx context.Context, call handler.Call, store security.ScramCredentials) (out mirror.Export, err error) {
	if out.Refusal = e.refusal(call); out.Refusal == "" && store != nil {
		if out.Users, err = mirror.ReadUsers(ctx, store); err != nil {
			return out, err
		}
		out.SuperUsers = e.policy.SuperUsers
	}
	if out.Refusal == "" && e.visits != nil {
		e.visits.Last.Store(new(time.Now()))
	}
	// A replica asks every few seconds. So audit each distinct result only once for each connection. Peer.First
	// returns true the first time that the connection passes it a given string.
	content := sha256.New()
	_ = json.NewEncoder(content).Encode(out) // it has no type that could fail
	if e.audit != nil && call.Peer.First("export "+string(content.Sum(nil))) {
		who := security.Requester{Principal: call.Principal, Host: strings.TrimPrefix(call.Host, "/"), Listener: call.Listener.Name, ClientID: call.ClientID}
		e.audit.Exported(who, len(out.Users), out.Refusal)
	}
	return out, nil
}

// refusal returns why a client gets no credentials, or "".
func (e exporter) refusal(call handler.Call) string {
	switch {
	case call.Principal == security.Anonymous:
		return "the connection is not authenticated"
	case !slices.Contains(e.policy.Readers, call.Principal.String()):
		return "its authorization.credential_readers does not name " + call.Principal.String()
	case !strings.HasSuffix(call.Listener.Protocol, "SSL") && (call.Peer == nil || !call.Peer.Loopback):
		return "the connection uses neither TLS nor the loopback interface"
	}
	return ""
}
