package acls

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// kind identifies ACLs among the backend's entries, the named values in which it stores cluster
// metadata (backend.Entries). Each ACL is one entry.
const kind = format.KindACL

// entry is the stored form of an ACL. Enumerations use Kafka's numeric codes.
type entry struct {
	Type       int8   `json:"type"`
	Pattern    int8   `json:"pattern"`
	Name       string `json:"name"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  int8   `json:"operation"`
	Permission int8   `json:"permission"`
}

// encode returns the name and the value of an ACL's entry. The name is a hash of the value, so
// creating an ACL twice stores it once.
func encode(acl security.ACL) (name string, value []byte) {
	value, err := json.Marshal(entry{
		int8(acl.Type), int8(acl.Pattern), acl.Name, acl.Principal, acl.Host, int8(acl.Operation), int8(acl.Permission),
	})
	if err != nil {
		panic(err) // numbers and strings always encode
	}
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:]), value
}

// decode parses an entry. It rejects an entry whose name is not the hash of its value, because such
// an entry is corrupt or was not written by a gateway.
func decode(name string, value []byte) (security.ACL, error) {
	// Reject an entry that a newer release wrote in a format that this one does not know.
	if err := format.CheckEntry(kind, name, value); err != nil {
		return security.ACL{}, err
	}
	var e entry
	if err := json.Unmarshal(value, &e); err != nil {
		return security.ACL{}, fmt.Errorf("the stored ACL %s cannot be read: %w", name, err)
	}
	acl := security.ACL{
		Type: kmsg.ACLResourceType(e.Type), Pattern: kmsg.ACLResourcePatternType(e.Pattern), Name: e.Name,
		Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), Permission: kmsg.ACLPermissionType(e.Permission),
	}
	if err := check(acl); err != nil { // the same validation as for a new ACL
		return security.ACL{}, fmt.Errorf("the stored ACL %s is invalid: %w", name, err)
	}
	if expected, _ := encode(acl); expected != name {
		return security.ACL{}, fmt.Errorf("the stored ACL %s does not match its content, which belongs to %s", name, expected)
	}
	return acl, nil
}
