package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
)

// The capacity of a registry, which every gateway keeps in memory.
const (
	maxVersions = 100_000
	maxBytes    = 256 << 20
)

// Registration is a request to add a schema to a subject.
type Registration struct {
	Schema
	// ID and Version are for imports. They count only if they are positive.
	ID      int `json:"id"`
	Version int `json:"version"`
	// Import makes it an import without the mode IMPORT. Deleted adds the version as soft-deleted.
	Import  bool `json:"-"`
	Deleted bool `json:"-"`
}

// IsImport reports whether the request chooses its ID, or has to.
func (r Registration) IsImport() bool { return r.ID > 0 || r.Import }

// schema returns the schema to register. An import keeps its line ends, because existing records refer to that very
// text by its ID.
func (r Registration) schema() Schema {
	if r.IsImport() {
		return r.Schema
	}
	return r.withFixedLineEnds()
}

// Registered returns the existing version that makes a registration unnecessary, or nil. A serializer registers its
// schema whenever it starts, and that has to work even in read-only mode. The version has the schema's content, unless
// superseded is set: then it is an older version with the same meaning.
func (c *Catalog) Registered(ctx context.Context, subject string, r Registration) (v *Version, superseded bool) {
	s, err := c.matcher().candidate(r.schema())
	if err != nil { // Register reports the errors
		return nil, false
	}
	return c.registered(ctx, subject, r, s)
}

// registered is Registered for a caller that has the registration's candidate.
func (c *Catalog) registered(ctx context.Context, subject string, r Registration, s candidate) (v *Version, superseded bool) {
	if r.IsImport() {
		return nil, false
	}
	versions := c.liveVersions(subject)
	if v, _ = c.matcher().withSameContent(ctx, s, s.similar(slices.Values(versions))); v != nil {
		return v, false
	}
	v = c.matcher().superseded(ctx, r.Schema, s, versions)
	return v, v != nil
}

// liveVersions returns the versions of a subject that are not deleted, with the newest first.
func (c *Catalog) liveVersions(subject string) []*Version {
	return slices.Collect(newestFirst(c.versionsOf(subject, false)))
}

// Register returns the subject's version with the schema, and the records that add it if it is new.
func (c *Catalog) Register(ctx context.Context, subject string, r Registration) (*Version, []Record, error) {
	s, err := c.matcher().candidate(r.schema())
	if err == nil {
		if v, _ := c.registered(ctx, subject, r, s); v != nil {
			return v, nil, nil
		}
	}
	if err = cmp.Or(ctx.Err(), c.checkWritable(subject), err, c.checkNoRules(subject)); err != nil {
		return nil, nil, err
	}
	v := &Version{Subject: subject, Version: 1, Schema: s.Schema, Deleted: r.Deleted, foreign: r.ID > 0}
	if all := c.versionsOf(subject, true); all != nil {
		v.Version = all[len(all)-1].Version + 1
	}
	switch imports := r.Import || c.mode(subject) == importing; {
	case subject == "":
		err = Errorf(InvalidSubject, "The subject is empty.")
	case imports && r.ID <= 0:
		err = Errorf(NotPermitted, "Subject '%s' is in import mode, so a schema needs an id.", subject)
	case imports:
		v.ID = r.ID
		if r.Version > 0 {
			v.Version = r.Version
		}
		var existing *Version
		if existing, err = c.admitImport(ctx, v, s, r.Version > 0); existing != nil {
			return existing, nil, nil
		}
	case r.ID > 0:
		err = Errorf(NotPermitted, "Subject '%s' is not in import mode, so a schema cannot have an id.", subject)
	case r.Version > 0 && r.Version != v.Version:
		err = Errorf(InvalidSchema, "The next version of subject '%s' is %d, not %d.", subject, v.Version, r.Version)
	default:
		alike, _ := c.matcher().lookupAmong(ctx, r.Schema, s, c.liveVersions(subject)) // admit reports the errors
		v.variant = alike != nil
		err = c.admit(ctx, v, s)
	}
	switch {
	case err != nil:
		return nil, nil, err
	case v.ID > math.MaxInt32 || v.Version > math.MaxInt32:
		return nil, nil, Errorf(InvalidSchema, "An id or a version cannot exceed %d.", math.MaxInt32)
	case c.Len() >= maxVersions || c.bytes+len(v.Text) > maxBytes:
		return nil, nil, Errorf(NotPermitted, "The registry has its limit of %d versions or %d MiB. Delete some permanently.", maxVersions, maxBytes>>20)
	}
	v.GUID = cmp.Or(v.GUID, v.guid())
	return v, []Record{v.record()}, nil
}

// checkNoRules refuses a new version where another registry would have given it rules or metadata.
// A dropped rule can end the encryption of a field.
func (c *Catalog) checkNoRules(subject string) error {
	own, _ := c.setting(configKey, subject)
	global, _ := c.setting(configKey, "")
	feature := cmp.Or(own.fields.unsupported(), global.fields.unsupported())
	if latest, err := c.Version(subject, Latest, false); err == nil && latest.RuleSet != nil {
		feature = "rule sets"
	} else if err == nil && latest.Metadata != nil {
		feature = "metadata"
	}
	if feature != "" {
		return Errorf(Unprocessable, "Subject '%s' cannot get a new version, because it uses %s, which this registry does not support.", subject, feature)
	}
	return nil
}

// admit checks a new version, and sets its ID and text. Schemas with the same content share both.
func (c *Catalog) admit(ctx context.Context, v *Version, s candidate) error {
	for _, ref := range s.References {
		if _, err := c.referenced(s.Schema, ref, false); err != nil {
			return err
		}
	}
	earlier := c.comparedVersions(v.Subject)
	if len(earlier) > 1 && c.restates(ctx, s, earlier[len(earlier)-1]) {
		earlier = nil
	}
	conflicts, err := c.conflicts(ctx, v.Subject, s, earlier)
	if err != nil {
		return err
	}
	if conflicts != nil {
		return Errorf(Incompatible, "Schema being registered is incompatible with an earlier schema for subject \"%s\", whose compatibility is %s: %s",
			v.Subject, c.Level(v.Subject), strings.Join(conflicts, "; "))
	}
	same, err := c.findShared(ctx, v, s)
	switch {
	case err != nil:
	case same != nil:
		v.ID, v.GUID, v.Schema = same.ID, same.GUID, same.Schema
	default:
		d, _ := s.define() // conflicts has succeeded
		v.Text = d.Text
		v.ID, err = c.nextID()
	}
	return err
}

// findShared returns a version of any subject whose ID and text the new version v shares, or nil if v needs a new ID.
//
// An invalid schema cannot get a new ID. But if the registry has inherited a schema with the same meaning, v shares the
// ID of that schema instead of being refused. This is allowed only once in each subject, so not for a variant.
func (c *Catalog) findShared(ctx context.Context, v *Version, s candidate) (*Version, error) {
	shareable := c.matcher().shareable(s)
	same, err := c.matcher().withSameContent(ctx, s, shareable)
	if same != nil || err != nil {
		return same, err
	}
	flaw := c.checkValid(v.Subject, s)
	if flaw == nil || v.variant {
		return nil, flaw
	}
	return c.matcher().closest(ctx, s, shareable, schemas.SameMeaning) // conflicts would have failed if there were none
}

// admitImport checks an imported version, and sets its text. If the version has been imported before, it returns the
// existing one. numbered says whether the request has chosen the version's number. It checks neither compatibility nor
// validity, but never lets an ID or a version change its schema.
func (c *Catalog) admitImport(ctx context.Context, v *Version, s candidate, numbered bool) (existing *Version, err error) {
	owner := First(c.WithID(v.ID))
	if owner != nil {
		same, err := c.matcher().find(ctx, s, slices.Values([]*Version{owner}))
		if err != nil || same == nil {
			return nil, cmp.Or(err, Errorf(NotPermitted, "Overwrite new schema with id %d is not permitted: the id names another schema.", v.ID))
		}
		v.GUID, v.Schema = owner.GUID, owner.Schema
	} else {
		v.Text, err = importedText(s)
		if err != nil {
			return nil, err
		}
	}
	if retired, ok := c.ids.retired.Get(retiredID{ID: v.ID}); ok && owner == nil && retired.GUID != v.guid() {
		text, found := c.registeredText(s.Schema, retired.GUID)
		if !found {
			return nil, Errorf(NotPermitted, "The id %d has named another schema, which was deleted. Records may still have that id. "+
				"To restore that schema, import exactly the text and the references that were stored, from a backup or a replica.", v.ID)
		}
		v.Text = text
	}
	for _, old := range c.versionsOf(v.Subject, true) {
		switch {
		case old.Version == v.Version && old.ID != v.ID:
			return nil, Errorf(NotPermitted, "Version %d of subject '%s' exists, with the id %d.", old.Version, old.Subject, old.ID)
		case old.ID == v.ID && !old.Deleted && (old.Version == v.Version || !numbered):
			return old, nil
		}
	}
	return nil, nil
}

// importedText returns the text to store for an import. It accepts even a schema that the parser refuses, because
// another registry has accepted it, and records have its ID.
func importedText(s candidate) (string, error) {
	d, err := s.define()
	refusal, ok := errors.AsType[*Error](err)
	isInvalid := ok && refusal.Code == InvalidSchema
	if isInvalid && (s.Type == sr.TypeProtobuf || json.Valid([]byte(s.Text))) {
		return s.Text, nil
	}
	switch {
	case err != nil:
		return "", err
	case s.Type == sr.TypeProtobuf: // source code, even for a descriptor
		return d.Text, nil
	}
	return s.Text, nil
}

// registeredText helps to restore a retired ID, of whose schema only the GUID is left. That GUID is a hash of the text
// as it was stored, which a registration may have normalized. So registeredText computes what a registration of s, or
// of its Protobuf descriptor, would store, and returns the text that has the GUID. The import must store that very
// text, because records may carry the GUID.
func (c *Catalog) registeredText(s Schema, guid string) (string, bool) {
	s = s.withFixedLineEnds()
	forms := []string{s.Text}
	if s.Type == sr.TypeProtobuf {
		forms = append(forms, c.descriptors(s)...)
	}
	for _, form := range forms {
		s.Text = form
		d, err := c.Define(s)
		if err != nil {
			continue
		}
		s.Text = d.Text
		if s.guid() == guid {
			return s.Text, true
		}
	}
	return "", false
}

// descriptors returns a Protobuf schema as the registry serves it, and as a compiler describes it.
// They differ in custom options, which only a compiler evaluates.
func (c *Catalog) descriptors(s Schema) (found []string) {
	if served, err := c.Serialized(s); err == nil {
		found = append(found, served)
	}
	references, _ := c.readings(s).References()
	if compiled, err := schemas.SerializeInvalid(s.Text, references); err == nil {
		found = append(found, compiled)
	}
	return found
}
