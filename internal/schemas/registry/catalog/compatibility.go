package catalog

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas"
)

// maxConflicts is how many conflicts are worth finding.
const maxConflicts = 10

// maxNameParses is how many stored schemas one request may parse in search of its invalid names.
const maxNameParses = 20

// Check returns why a schema cannot follow a version of a subject, at the subject's compatibility
// level. With the version 0, it checks the versions that a registration would. Any valid schema can follow
// the latest version of a subject that has none, because builds ask that before their first registration.
func (c *Catalog) Check(ctx context.Context, subject string, version int, s Schema) ([]string, error) {
	earlier := c.comparedVersions(subject)
	if version > 0 || version == Latest && len(earlier) > 0 {
		v, err := c.Version(subject, version, false)
		if err != nil {
			return nil, Errorf(VersionNotFound, "Version %d not found.", version)
		}
		earlier = []*Version{v}
	}
	updated, err := c.candidate(s.withFixedLineEnds())
	if err != nil {
		return nil, err
	}
	return c.conflicts(ctx, subject, updated, earlier)
}

func (c *Catalog) comparedVersions(subject string) []*Version {
	versions := c.versionsOf(subject, false)
	if strings.HasSuffix(c.Level(subject), "_TRANSITIVE") {
		return versions
	}
	return versions[max(len(versions)-1, 0):]
}

// checkValid fails for a schema that must not be added to the registry. It allows the invalid names
// that are in use. To change them would be incompatible, and some libraries accept them: with Avro 1.11
// for Java, a connector may register each new table in a namespace with a hyphen.
func (c *Catalog) checkValid(subject string, s candidate) error {
	d, err := s.define()
	switch {
	case err != nil:
		return err
	case d.Flaw != nil:
		return invalid(s.Schema, d.Flaw)
	case d.InvalidNames == nil:
		return nil
	}
	inUse := map[string]bool{}
	if latest, err := c.Version(subject, Latest, false); err == nil {
		c.addInvalidNames(inUse, latest)
	}
	parses := 0
	for _, name := range d.InvalidNames {
		for v := range c.All("") {
			if inUse[name.Name] || parses == maxNameParses {
				break
			}
			if v.Type == s.Type && strings.Contains(v.Text, name.Name) {
				c.addInvalidNames(inUse, v)
				parses++
			}
		}
		if !inUse[name.Name] {
			return invalid(s.Schema, name.Err())
		}
	}
	return nil
}

func (c *Catalog) addInvalidNames(names map[string]bool, v *Version) {
	if d, err := c.Define(v.Schema); err == nil {
		for _, name := range d.InvalidNames {
			names[name.Name] = true
		}
	}
}

// restates reports whether a schema has the meaning of the latest version. It then adds no conflict, even
// if that version has some from before the level became transitive. A refusal would return that version's
// ID, and so discard the edit.
func (c *Catalog) restates(ctx context.Context, s candidate, latest *Version) bool {
	same, _ := c.findWithAlikeReferences(ctx, s, []*Version{latest}) // conflicts reports the errors
	return same != nil
}

// conflicts fails if the schema is not valid, unless the registry has it already.
func (c *Catalog) conflicts(ctx context.Context, subject string, s candidate, earlier []*Version) (found []string, err error) {
	if flaw := c.checkValid(subject, s); flaw != nil {
		if stored, err := c.closest(ctx, s, c.shareable(s), schemas.SameMeaning); stored == nil {
			return nil, cmp.Or(err, flaw)
		}
	}
	level := strings.TrimSuffix(c.Level(subject), "_TRANSITIVE")
	for v := range newestFirst(earlier) {
		if level == "NONE" || len(found) >= maxConflicts || ctx.Err() != nil {
			break
		}
		if same, _ := c.findWithAlikeReferences(ctx, s, []*Version{v}); same != nil { // its errors recur below
			continue
		}
		updated, err := s.define()
		if err != nil {
			return nil, err
		}
		old, err := c.Define(v.Schema)
		if err != nil {
			found = append(found, fmt.Sprintf("version %d cannot be compared: %v", v.Version, err))
			continue
		}
		if level != "FORWARD" {
			if err := updated.Reads(old); err != nil {
				found = append(found, fmt.Sprintf("the new schema (reader) cannot read data of version %d (writer): %v", v.Version, err))
			}
		}
		if level != "BACKWARD" {
			if err := old.Reads(updated); err != nil {
				found = append(found, fmt.Sprintf("version %d (reader) cannot read data of the new schema (writer): %v", v.Version, err))
			}
		}
	}
	return found, ctx.Err()
}
