package quotas

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// kind identifies quotas among the backend's entries, the named values in which it stores cluster
// metadata (backend.Entries). Each quota entity, such as a user or a client ID, has one entry. The
// entry's name is the entity and its value is the quotas, both as JSON objects. encoding/json sorts
// map keys, so an entity always has the same name.
const kind = format.KindQuota

// nameOf returns the name of an entity's entry.
func nameOf(e security.QuotaEntity) string { return string(mustJSON(e)) }

// mustJSON encodes a map of strings or of finite numbers, for which encoding cannot fail.
func mustJSON(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("write %v as JSON: %v", v, err))
	}
	return text
}

// decode reads a stored entry.
func decode(name string, value []byte) (security.QuotaEntry, error) {
	var e security.QuotaEntry
	// Reject an entry that a newer release wrote in a format that this one does not know.
	if err := format.CheckEntry(kind, name, value); err != nil {
		return e, err
	}
	if err := json.Unmarshal([]byte(name), &e.Entity); err != nil {
		return e, fmt.Errorf("the stored quota %q has an invalid entity: %w", name, err)
	}
	if err := json.Unmarshal(value, &e.Values); err != nil {
		return e, fmt.Errorf("the stored quota %q cannot be read: %w", name, err)
	}
	for key, v := range e.Values {
		if !(v > 0) || math.IsInf(v, 1) { // written this way to reject NaN too
			return e, fmt.Errorf("the stored quota %q has an invalid value: %s=%v", name, key, v)
		}
	}
	return e, nil
}
