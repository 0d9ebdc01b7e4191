package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// Record is a record of the topic. An empty value is a tombstone.
type Record struct{ Key, Value []byte }

// The values of a key's "keytype".
const (
	schemaKey        = "SCHEMA"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	noopKey          = "NOOP"
)

// key is the key of a record. Its fields are in the order in which Confluent's registry and Karapace write them,
// because compaction compares the bytes of keys.
type key struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Version int     `json:"version,omitempty"`
	Magic   int     `json:"magic"`
	// Seq is written by Redpanda's registry, and is the offset at which it expected the record to land. A record at
	// another offset has lost a race with another writer, and is void.
	Seq *int64 `json:"seq,omitempty"`
}

// encode does not escape HTML, which would give a key a spelling that other registries do not use.
func encode[T any](value T) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // all values are plain, or were decoded from JSON
	return bytes.TrimSpace(out.Bytes())
}

// storedVersion is the value of a version's record. Other registries ignore the field that it adds.
type storedVersion struct {
	Version
	Variant bool `json:"variant,omitempty"`
}

func (v *Version) record() Record {
	stored := storedVersion{*v, v.variant}
	if v.foreign && v.Type == sr.TypeProtobuf && v.GUID == v.guid() {
		stored.GUID = ""
	}
	return Record{encode(key{Type: schemaKey, Subject: &v.Subject, Version: v.Version, Magic: 1}), encode(stored)}
}

// subjectDeletion is the value of a record that soft-deletes a subject's versions, up to and including Version.
type subjectDeletion struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func tombstones(keys []string) (records []Record) {
	for _, k := range keys {
		records = append(records, Record{Key: []byte(k)})
	}
	return records
}

// withKey returns keys with k added, unless it is there. It does not modify keys, which other catalogs share.
func withKey(keys []string, k []byte) []string {
	if slices.Contains(keys, string(k)) {
		return keys
	}
	return append(slices.Clip(keys), string(k))
}

// Apply replays the record at an offset. It does not retain the record's bytes.
func (c *Catalog) Apply(offset int64, r Record) {
	var k key
	if json.Unmarshal(r.Key, &k) != nil || k.Type == "" {
		c.Ignored.Unreadable++
		return
	}
	subject := inDefaultContext(*cmp.Or(k.Subject, new(string)))
	if k.Type == noopKey {
		c.ids.apply(r)
		return
	}
	c.ids.markedBy = uuid.Nil // unless a mark follows, another registry has written the record
	var err error
	switch {
	case inOtherContext(subject):
		c.Ignored.OtherContext++
	case k.Seq != nil && *k.Seq != offset && len(r.Value) > 0:
		c.Ignored.Void++
		var v Version
		// In a copy with other offsets, a valid record seems void too. Its ID may be in use, so never assign it again.
		if json.Unmarshal(r.Value, &v) == nil {
			c.ids.use(v.ID)
		}
	case k.Type == schemaKey:
		err = c.applyVersion(&Version{Subject: subject, Version: k.Version}, r)
	case k.Type == configKey, k.Type == modeKey:
		err = c.applySetting(setting{kind: k.Type, subject: subject}, r)
	case k.Type == deleteSubjectKey && len(r.Value) > 0:
		err = c.applyDeletion(subject, r.Value)
	case k.Type == clearSubjectKey && len(r.Value) > 0:
		for _, v := range slices.Collect(c.All(subject)) {
			if v.Deleted && (subject == "" || v.Subject == subject) {
				c.purge(v)
			}
		}
	}
	if err != nil {
		c.Ignored.Unreadable++
	}
}

// applyVersion stores or, for a tombstone, purges a version. at has only the subject and number from the record's key.
func (c *Catalog) applyVersion(at *Version, r Record) error {
	old, exists := c.versions.Get(at)
	if len(r.Value) == 0 {
		if exists {
			c.purge(old)
		}
		return nil
	}
	var stored storedVersion
	err := json.Unmarshal(r.Value, &stored)
	v := &stored.Version
	v.variant = stored.Variant
	v.identity = new(atomic.Pointer[schemas.Identity])
	c.ids.use(v.ID)
	if err != nil {
		return err
	}
	v.Subject, v.Version = at.Subject, at.Version
	if v.GUID == "" {
		v.GUID = v.guid()
		v.foreign = true
	}
	for _, extra := range []*json.RawMessage{&v.Metadata, &v.RuleSet} {
		if *extra != nil && !schemas.IsSet(*extra) {
			*extra = nil
		}
	}
	if exists {
		v.keys = old.keys
	}
	v.keys = withKey(v.keys, r.Key)
	v.outline = schemas.OutlineOf(v.Type, v.Text)
	c.put(v)
	return nil
}

// purge deletes a version permanently.
func (c *Catalog) purge(v *Version) {
	c.remove(v)
	if First(c.WithID(v.ID)) == nil {
		c.ids.retired.ReplaceOrInsert(retiredID{v.ID, v.guid()})
	}
}

func (c *Catalog) applyDeletion(subject string, value []byte) error {
	var deletion subjectDeletion
	if err := json.Unmarshal(value, &deletion); err != nil {
		return err
	}
	for _, v := range c.versionsOf(subject, false) {
		if v.Version <= deletion.Version {
			c.put(v.softDeleted())
		}
	}
	return nil
}

func (v *Version) softDeleted() *Version {
	deleted := *v
	deleted.Deleted = true
	return &deleted
}
