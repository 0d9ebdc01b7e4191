package group

import (
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// uuidSuffixLen is the length of a generated member ID after its prefix: a dash and a UUID.
const uuidSuffixLen = 37

// MemberID returns the id of a new member, `<prefix>-<uuid>`, for [Join.NewID]. The prefix is
// the instance id if there is one, else the client id, truncated so that every protocol
// version can encode the result. (An instance ID is never truncated: [CheckJoin] refuses one
// that is too long.)
func MemberID(r coordinator.JoinRequest, unique uuid.UUID) string {
	prefix := r.ClientID
	if r.InstanceID != nil {
		prefix = *r.InstanceID
	}
	return truncate(prefix, codec.MaxString-uuidSuffixLen) + "-" + unique.String()
}

// truncate shortens s to at most n bytes, at a character boundary.
func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}
