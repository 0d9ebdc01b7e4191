package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// MaxSequentialID is the highest imported ID after which a gateway's registry continues to count.
const MaxSequentialID = 2_000_000_000

// copier is one call of Copy.
type copier struct {
	target *Registry
	// direct says that the target is a gateway that imports without the mode IMPORT.
	direct bool
	// source lacks the subjects that cannot be copied. before is the target's state of the others.
	source, before snapshot
	// placed has what the target should now show for each version of the source that it has accepted.
	placed map[sr.SubjectVersion]Version
	// displaced counts the versions of each subject that have got another number.
	displaced map[string]int
	// refused has the target's errors for settings.
	refused map[settingKey]error
	report  CopyReport
}

type settingKey struct{ subject, name string }

// Copy gives the target all that it can of the source's schemas, IDs, versions and settings, and
// then compares the two. It can be repeated. margin is the number of IDs that a gateway's registry
// leaves to the source, which may still be in use. Copy fails only if a registry as a whole does.
func Copy(ctx context.Context, source, target *Registry, margin int) (CopyReport, error) {
	c := &copier{target: target, placed: map[sr.SubjectVersion]Version{}, displaced: map[string]int{}, refused: map[settingKey]error{}}
	highest, err := c.readSource(ctx, source)
	if err != nil {
		return CopyReport{}, fmt.Errorf("the source: %w", err)
	}
	c.before, err = target.snapshot(ctx, c.source.subjects())
	if err := errors.Join(err, errors.Join(c.before[""].unread...)); err != nil {
		return CopyReport{}, fmt.Errorf("the target: %w", err)
	}
	c.direct = statusOf(target.client.Do(ctx, http.MethodGet, importPath("any"), nil, nil)) == http.StatusMethodNotAllowed
	err = c.whileImporting(ctx, func() error { return c.write(ctx, skipRequest{Count: margin, After: &highest}) })
	if err == nil {
		err = c.compare(ctx)
	}
	if err != nil {
		return CopyReport{}, fmt.Errorf("the copy is incomplete, and can be repeated: %w", err)
	}
	return c.report.sorted(), nil
}

// readSource also returns the highest ID. It leaves out the whole of a subject that has rules,
// because producers would otherwise use an older version, without the rule that encrypts a field.
func (c *copier) readSource(ctx context.Context, source *Registry) (highest int, err error) {
	subjects, err := source.Subjects(ctx, true)
	if err != nil {
		return 0, err
	}
	c.source, err = source.snapshot(ctx, subjects)
	if err != nil {
		return 0, err
	}
	for subject, state := range c.source {
		for _, v := range state.versions {
			if v.ID <= MaxSequentialID {
				highest = max(highest, v.ID)
			}
		}
		for _, err := range state.unread {
			c.report.fail(subject, 0, "the source does not show %v", err)
		}
		feature := state.unsupported()
		if schemaContext, _ := splitContext(subject); schemaContext != "" {
			feature = "contexts"
		}
		if feature != "" {
			c.report.fail(subject, 0, "it uses %s, which cannot be copied", feature)
		}
		if feature != "" && subject != "" {
			delete(c.source, subject)
		}
	}
	return highest, nil
}

// whileImporting sets the mode IMPORT if the target needs it, and restores the mode whatever happens.
// A target that already has that mode keeps it only until a copy is complete.
func (c *copier) whileImporting(ctx context.Context, write func() error) error {
	mode := c.before[""].settings[modeSetting]
	if c.direct && mode == modeReadWrite {
		return write()
	}
	err := c.target.set(ctx, "", modeSetting, modeImport)
	if err == nil {
		err = write()
	}
	if err == nil && mode == modeImport && c.report.Failures == nil {
		mode = modeReadWrite
	}
	return errors.Join(err, c.target.restore(ctx, "", modeSetting, mode))
}

func (c *copier) write(ctx context.Context, reserve skipRequest) error {
	if c.direct { // the target goes on assigning IDs, and must assign none of the source's
		if _, err := c.target.skip(ctx, reserve); err != nil {
			return err
		}
	}
	if err := c.writeVersions(ctx); err != nil {
		return err
	}
	if err := c.writeSettings(ctx); err != nil || c.direct {
		return err
	}
	if _, err := c.target.skip(ctx, reserve); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

func (c *copier) writeVersions(ctx context.Context) error {
	var toDelete []Version
	for _, v := range c.source.referencesFirst() {
		want, err := c.place(ctx, v)
		live := false
		if err == nil {
			live, err = c.store(ctx, want)
		}
		if err != nil {
			if err := c.fail(ctx, v, err); err != nil {
				return err
			}
			continue
		}
		c.placed[v.key()] = want
		if want.Deleted && live {
			toDelete = append(toDelete, v)
		}
	}
	for _, v := range slices.Backward(toDelete) { // referrers first
		if err := c.target.Delete(ctx, v.Subject, c.placed[v.key()].Version, false); err != nil {
			if err := c.fail(ctx, v, fmt.Errorf("it cannot be soft-deleted: %w", err)); err != nil {
				return err
			}
		}
	}
	return nil
}

// fail reports a version. It returns an error if there is no point in going on.
func (c *copier) fail(ctx context.Context, v Version, err error) error {
	delete(c.placed, v.key())
	c.report.fail(v.Subject, v.Version, "%v", err)
	return c.target.checkResponding(ctx)
}

// place returns a version of the source as the target should have it.
//
// After a failover, the target may have given the version's number to another ID. Records need only
// the ID, so the schema then becomes a soft-deleted version under a free number, which leaves the
// subject's latest version as it is. References to it follow.
func (c *copier) place(ctx context.Context, v Version) (Version, error) {
	present := c.before[v.Subject]
	if present.unread != nil {
		return v, fmt.Errorf("the target does not show %w", present.unread[0])
	}
	var err error
	v.References, err = c.placeReferences(v.References)
	if err != nil {
		return v, err
	}
	other, taken := present.version(v.Version)
	if taken && other.ID == v.ID || !taken && !c.diverged(ctx, v) {
		return v, nil
	}
	if i := slices.IndexFunc(present.versions, func(p Version) bool { return p.ID == v.ID }); i >= 0 {
		v.Version, v.Deleted = present.versions[i].Version, present.versions[i].Deleted
		return v, nil
	}
	c.displaced[v.Subject]++
	v.Version = max(present.lastNumber(), c.source[v.Subject].lastNumber()) + c.displaced[v.Subject]
	v.Deleted = true
	return v, nil
}

// diverged reports whether an earlier version than v is another schema on the target. Nobody has
// checked that v is compatible with that one.
func (c *copier) diverged(ctx context.Context, v Version) bool {
	return slices.ContainsFunc(c.source[v.Subject].versions, func(earlier Version) bool {
		other, taken := c.before[v.Subject].version(earlier.Version)
		return earlier.Version < v.Version && taken && other.ID != earlier.ID && !c.target.sameSchema(ctx, other, earlier)
	})
}

// placeReferences fails for a version that was not copied, because the target may have another
// schema under its number.
func (c *copier) placeReferences(references []sr.SchemaReference) ([]sr.SchemaReference, error) {
	references = slices.Clone(references)
	for i, ref := range references {
		referred, ok := c.placed[referredTo(ref)]
		if !ok {
			return nil, fmt.Errorf("it refers to version %d of %s, which was not copied", ref.Version, ref.Subject)
		}
		references[i].Version = referred.Version
	}
	return references, nil
}

// store imports a version unless the target has it, and reports whether it is then not soft-deleted.
func (c *copier) store(ctx context.Context, v Version) (live bool, err error) {
	present, ok := c.before[v.Subject].version(v.Version)
	if ok && (v.Deleted || !present.Deleted) && c.target.sameSchema(ctx, present, v) {
		return !present.Deleted, nil
	}
	var stored Version
	if c.direct {
		err = c.target.client.Do(withDeleted(ctx, v.Deleted), http.MethodPost, importPath(v.Subject), v, &stored)
	} else {
		_, err = c.target.client.RegisterSchema(ctx, v.Subject, v.schema(), v.ID, v.Version)
	}
	return !stored.Deleted, explainFully(err)
}

func importPath(subject string) string { return "/subjects/" + url.PathEscape(subject) + "/import" }

// copiesSetting leaves out the mode of the whole registry, because a source is often made read-only
// for the move, and the mode IMPORT, which stops serializers.
func copiesSetting(subject, name, value string) bool {
	if name == modeSetting {
		return subject != "" && value != "" && value != modeImport
	}
	return value != "" && (name == levelSetting || name == normalizeSetting)
}

func (c *copier) writeSettings(ctx context.Context) error {
	for _, subject := range append([]string{""}, c.source.subjects()...) {
		for _, name := range []string{levelSetting, normalizeSetting, modeSetting} { // a mode may forbid the others
			value := c.source[subject].settings[name]
			if !copiesSetting(subject, name, value) || value == c.before.setting(subject, name) {
				continue
			}
			if name == modeSetting && slices.ContainsFunc(c.report.Failures, func(d Difference) bool { return d.Subject == subject }) {
				continue // a read-only subject could not be completed by the next copy
			}
			if err := c.target.set(ctx, subject, name, value); err != nil {
				c.refused[settingKey{subject, name}] = err
				if err := c.target.checkResponding(ctx); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
