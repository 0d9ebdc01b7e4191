// Package catalog is the state of a schema registry and its rules. It does no I/O.
//
// A [Catalog] is the result of the records of the topic _schemas, which have Confluent's format. A
// request to change it only returns the records that would make the change. They take effect when
// they are read back, as they do on every other gateway.
//
// Stored text is never rewritten, and replay never validates it.
//
// The package uses these terms:
//
//   - The content of a schema is its text apart from the layout. Its meaning is what remains when a client library
//     prints it in its own way. A registration compares contents, and a look-up compares meanings. See
//     [schemas.Identity].
//   - An outline is a cheap hash that rules out most stored schemas as a match, without parsing them.
//   - A candidate is the schema of a request.
//   - A live version is one that is not soft-deleted.
//   - A variant is a version that was registered although the subject had one with the same meaning, for example to
//     change a comment.
package catalog

import (
	"cmp"
	"crypto/md5" // #nosec G501 -- the API defines a GUID as an MD5 sum
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/google/btree"
	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// Latest stands for the highest version of a subject.
const Latest = -1

// Schema is what an ID names.
type Schema struct {
	Type       sr.SchemaType        `json:"schemaType"`
	References []sr.SchemaReference `json:"references,omitempty"`
	// Metadata and RuleSet come only from other registries, and are returned unchanged.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	RuleSet  json.RawMessage `json:"ruleSet,omitempty"`
	Text     string          `json:"schema"`
}

// Version is one version of a subject. Its JSON form is both that of the API and that of a record.
// It must not be modified.
type Version struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id"`
	GUID    string `json:"guid,omitempty"`
	Schema
	Deleted bool `json:"deleted"`

	// keys has every spelling of the record's key that the topic has. Compaction compares bytes, so a permanent
	// deletion needs a tombstone for each.
	keys []string
	// foreign is set if the version was imported, or another registry wrote it. That registry may have changed the text
	// of a Protobuf schema, which look-ups must allow for. So the record of a foreign Protobuf version is written
	// without a GUID, like those of Karapace, and a record without a GUID is read as foreign.
	foreign bool
	// variant is set if a look-up of the schema found another version when this one was registered. Look-ups keep
	// finding that other version, unless their text is closer to the variant's.
	variant bool
	outline schemas.Outline
	// identity is computed when it is first needed.
	identity *atomic.Pointer[schemas.Identity]
}

// guid returns the MD5 sum of the text and the references.
func (s Schema) guid() string {
	sum := []byte(s.Text)
	for _, r := range s.References {
		sum = binary.BigEndian.AppendUint32(append(sum, r.Name+r.Subject...), uint32(r.Version)) // #nosec G115 -- only hashed
	}
	return uuid.UUID(md5.Sum(sum)).String() // #nosec G401 -- see the import
}

func (s Schema) withFixedLineEnds() Schema {
	s.Text = schemas.FixLineEnds(s.Text)
	return s
}

// Catalog is the state of a registry. Only Apply modifies it, and all other methods but Clone are safe for concurrent
// use. Clone is cheap, so new records are applied to a clone, and a catalog that is being read never changes.
type Catalog struct {
	versions *btree.BTreeG[*Version]
	index    *btree.BTreeG[indexed]
	settings *btree.BTreeG[setting]
	bytes    int // of all texts
	ids      ids
	// Ignored counts the records that have had no effect, by the reason.
	Ignored struct{ OtherContext, Void, Unreadable int }
}

// indexed is an entry of Catalog.index, which finds versions by their ID, GUID or outline, or by a version that they
// refer to. Each version has an entry for each of its indexKeys.
type indexed struct {
	key string
	*Version
}

func compareVersions(a, b *Version) int {
	return cmp.Or(strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
}

func idKey(id int) string { return "id " + strconv.Itoa(id) }

func guidKey(guid string) string { return "guid " + guid }

func outlineKey(o schemas.Outline) string { return fmt.Sprint("outline ", o) }

func referenceKey(subject string, version int) string {
	return fmt.Sprint("to ", version, " ", subject)
}

func (v *Version) indexKeys() []string {
	keys := []string{idKey(v.ID), guidKey(v.GUID), outlineKey(v.outline)}
	for _, r := range v.References {
		keys = append(keys, referenceKey(inDefaultContext(r.Subject), r.Version))
	}
	return keys
}

// degree is that of the B-trees.
const degree = 16

// New returns an empty catalog.
func New() *Catalog {
	return &Catalog{
		versions: btree.NewG(degree, func(a, b *Version) bool { return compareVersions(a, b) < 0 }),
		index: btree.NewG(degree, func(a, b indexed) bool {
			return a.key < b.key || a.key == b.key && compareVersions(a.Version, b.Version) < 0
		}),
		settings: btree.NewG(degree, func(a, b setting) bool { return a.kind < b.kind || a.kind == b.kind && a.subject < b.subject }),
		ids:      ids{retired: btree.NewG(degree, func(a, b retiredID) bool { return a.ID < b.ID })},
	}
}

// Clone returns a catalog that can be modified while c is read. It must not be called concurrently.
func (c *Catalog) Clone() *Catalog {
	clone := *c
	clone.versions, clone.index, clone.settings, clone.ids.retired = c.versions.Clone(), c.index.Clone(), c.settings.Clone(), c.ids.retired.Clone()
	return &clone
}

func (c *Catalog) put(v *Version) {
	c.remove(v)
	c.versions.ReplaceOrInsert(v)
	c.bytes += len(v.Text)
	for _, key := range v.indexKeys() {
		c.index.ReplaceOrInsert(indexed{key, v})
	}
}

func (c *Catalog) remove(at *Version) {
	if v, ok := c.versions.Delete(at); ok {
		c.bytes -= len(v.Text)
		for _, key := range v.indexKeys() {
			c.index.Delete(indexed{key, v})
		}
	}
}

// Len returns the number of versions, including soft-deleted ones.
func (c *Catalog) Len() int { return c.versions.Len() }

// All returns the versions of the subjects with a prefix, ordered by subject and version. It
// includes soft-deleted ones.
func (c *Catalog) All(prefix string) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		c.versions.AscendGreaterOrEqual(&Version{Subject: prefix}, func(v *Version) bool { return strings.HasPrefix(v.Subject, prefix) && yield(v) })
	}
}

// under returns the versions that the index has under a key.
func (c *Catalog) under(key string) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		c.index.AscendGreaterOrEqual(indexed{key, new(Version)}, func(i indexed) bool { return i.key == key && yield(i.Version) })
	}
}

// WithID returns the versions that have an ID, including soft-deleted ones.
func (c *Catalog) WithID(id int) iter.Seq[*Version] { return c.under(idKey(id)) }

// WithGUID is WithID for a GUID.
func (c *Catalog) WithGUID(guid string) iter.Seq[*Version] { return c.under(guidKey(guid)) }

// Referrers returns the versions that refer to v, including soft-deleted ones.
func (c *Catalog) Referrers(v *Version) iter.Seq[*Version] {
	return c.under(referenceKey(v.Subject, v.Version))
}

// First returns the first of some versions, or nil.
func First(versions iter.Seq[*Version]) *Version {
	for v := range versions {
		return v
	}
	return nil
}

// versionsOf returns a subject's versions in order. deleted includes the soft-deleted ones.
func (c *Catalog) versionsOf(subject string, deleted bool) (versions []*Version) {
	for v := range c.All(subject) {
		if v.Subject != subject {
			break
		}
		if deleted || !v.Deleted {
			versions = append(versions, v)
		}
	}
	return versions
}

// Versions returns a subject's versions in order, or an error if it has none. deleted includes the
// soft-deleted ones.
func (c *Catalog) Versions(subject string, deleted bool) ([]*Version, error) {
	if versions := c.versionsOf(subject, deleted); versions != nil {
		return versions, nil
	}
	return nil, Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}

// Version returns one version of a subject. number may be Latest.
func (c *Catalog) Version(subject string, number int, deleted bool) (*Version, error) {
	if v, ok := c.versions.Get(&Version{Subject: subject, Version: number}); ok && (deleted || !v.Deleted) {
		return v, nil
	}
	versions, err := c.Versions(subject, deleted)
	switch {
	case err != nil:
		return nil, err
	case number == Latest:
		return versions[len(versions)-1], nil
	}
	return nil, Errorf(VersionNotFound, "Version %d not found.", number)
}

// sameReferences reports whether two lists have the same length, and b has every reference of a, in any order.
func sameReferences(a, b []sr.SchemaReference) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(r sr.SchemaReference) bool { return !slices.Contains(b, r) })
}
