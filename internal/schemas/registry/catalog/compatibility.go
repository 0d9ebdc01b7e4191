package catalog

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas"
)

// maxConflicts is the number of conflicts after which a check stops comparing more versions.
const maxConflicts = 10

// maxNameParses is how many stored schemas one request may parse to find out whether its invalid names are in use.
const maxNameParses = 20

// Check returns the reasons why a schema is incompatible with a version of a subject, at the subject's compatibility
// level. With the version 0, it checks the versions that a registration would.
//
// If the version is Latest and the subject has no versions, any valid schema is compatible. Build tools ask that before
// their first registration.
func (c *Catalog) Check(ctx context.Context, subject string, version int, s Schema) ([]string, error) {
	earlier := c.comparedVersions(subject)
	if version > 0 || version == Latest && len(earlier) > 0 {
		v, err := c.Version(subject, version, false)
		if err != nil {
			return nil, Errorf(VersionNotFound, "Version %d not found.", version)
		}
		earlier = []*Version{v}
	}
	updated, err := c.matcher().candidate(s.withFixedLineEnds())
	if err != nil {
		return nil, err
	}
	return c.conflicts(ctx, subject, updated, earlier)
}

// comparedVersions returns the versions with which a new one must be compatible: all live versions if the subject's
// level is transitive, and otherwise the latest.
func (c *Catalog) comparedVersions(subject string) []*Version {
	versions := c.versionsOf(subject, false)
	if strings.HasSuffix(c.Level(subject), "_TRANSITIVE") {
		return versions
	}
	return versions[max(len(versions)-1, 0):]
}

// checkValid fails for a schema that must not be added to the registry.
//
// It allows an invalid name if a stored schema has that name already. Correcting the name would be an incompatible
// change, and some libraries accept such names. For example, with Avro 1.11 for Java, a connector may register each new
// table in a namespace with a hyphen.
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

// restates reports whether a schema has the meaning of the latest version, as after an edit of a comment.
//
// Such a schema is not compared with earlier versions, because it adds no conflict. The latest version may have
// conflicts of its own, from before the level became transitive, but those are no reason to refuse the edit. Answering
// with the ID of the latest version instead would discard the edit.
func (c *Catalog) restates(ctx context.Context, s candidate, latest *Version) bool {
	same, _ := c.matcher().findWithAlikeReferences(ctx, s, []*Version{latest}) // conflicts reports the errors
	return same != nil
}

// conflicts returns the reasons why a schema is incompatible with the earlier versions. It fails if the schema is
// invalid, unless the registry has one with the same meaning already.
func (c *Catalog) conflicts(ctx context.Context, subject string, s candidate, earlier []*Version) (found []string, err error) {
	if flaw := c.checkValid(subject, s); flaw != nil {
		if stored, err := c.matcher().closest(ctx, s, c.matcher().shareable(s), schemas.SameMeaning); stored == nil {
			return nil, cmp.Or(err, flaw)
		}
	}
	level := strings.TrimSuffix(c.Level(subject), "_TRANSITIVE")
	for v := range newestFirst(earlier) {
		if level == "NONE" || len(found) >= maxConflicts || ctx.Err() != nil {
			break
		}
		if same, _ := c.matcher().findWithAlikeReferences(ctx, s, []*Version{v}); same != nil { // s.define reports any error again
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
