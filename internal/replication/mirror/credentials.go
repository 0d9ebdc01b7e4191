package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/protocol"
)

// CredentialPolicy says who may export a gateway's SCRAM credentials (Readers). An export also names its SuperUsers.
type CredentialPolicy struct{ Readers, SuperUsers []string }

// Visits holds when a client last exported the credentials. A replica does that every ten seconds, so the time shows
// whether one is following.
type Visits struct{ Last atomic.Pointer[time.Time] }

// Users are SCRAM credentials by user name and mechanism.
type Users map[string]map[int8]security.ScramCredential

// ReadUsers returns all credentials of a store.
func ReadUsers(ctx context.Context, store security.ScramCredentials) (Users, error) {
	listed, err := store.ScramUsers(ctx)
	users := make(Users, len(listed))
	for _, u := range listed {
		users[u.Name] = map[int8]security.ScramCredential{}
		for mechanism := range u.Iterations {
			c, ok := store.ScramCredential(u.Name, mechanism)
			if !ok { // the store may also be out of date, so this does not prove a deletion
				return nil, fmt.Errorf("the user %s has changed while it was read", u.Name)
			}
			users[u.Name][mechanism] = c
		}
	}
	return users, err
}

// Export is a gateway's response to [AskForExport].
type Export struct {
	// Refusal says why the other fields are empty.
	Refusal    string   `json:",omitempty"`
	Users      Users    `json:",omitempty"`
	SuperUsers []string `json:",omitempty"`
}

// exportTag is the tagged field of DescribeUserScramCredentials that asks for an Export, and that holds it as JSON.
const exportTag = 20000

// AskForExport makes a request for all users ask for their credentials too. Other brokers ignore that.
func AskForExport(req *kmsg.DescribeUserSCRAMCredentialsRequest) { req.UnknownTags.Set(exportTag, nil) }

// AsksForExport reports whether a request for all users has been through [AskForExport].
func AsksForExport(req *kmsg.DescribeUserSCRAMCredentialsRequest) bool {
	_, asks := protocol.TaggedField(&req.UnknownTags, exportTag)
	return asks && len(req.Users) == 0
}

// AddTo adds the export to a response, and returns at least the number of bytes that it takes there.
func (e Export) AddTo(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (size int64) {
	const tagAndLength = 8
	value, _ := json.Marshal(e) // it has no type that could fail
	resp.UnknownTags.Set(exportTag, value)
	return tagAndLength + int64(len(value))
}

// ExportOf returns the export in a response.
func ExportOf(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (e Export, _ error) {
	value, exists := protocol.TaggedField(&resp.UnknownTags, exportTag)
	if !exists {
		return Export{Refusal: "only a current gateway does"}, nil
	}
	return e, json.Unmarshal(value, &e)
}
