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

// exportAudit is the optional capability of a security.Audit to record requests for credentials.
type exportAudit interface {
	Exported(who security.Requester, users int, refusal string)
}

// exporter gives a replica the credentials of all users. The zero value gives them to nobody.
type exporter struct {
	policy mirror.CredentialPolicy
	audit  exportAudit    // may be nil
	visits *mirror.Visits // may be nil
}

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
	// A replica asks every few seconds, so a connection is audited only when it learns something new.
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
