package schemas

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// CopyReport is the result of comparing two registries after a copy.
type CopyReport struct {
	// Versions counts the source's versions whose IDs the target serves.
	Versions int `json:"versions"`
	// Failures has what the target lacks, and Notes the other differences.
	Failures []Difference `json:"failures,omitempty"`
	Notes    []Difference `json:"notes,omitempty"`
}

// Difference is about a version, a subject or, without either, the whole registry.
type Difference struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	Detail  string `json:"detail"`
}

func (r *CopyReport) fail(subject string, version int, format string, args ...any) {
	r.Failures = append(r.Failures, Difference{subject, version, fmt.Sprintf(format, args...)})
}

func (r *CopyReport) note(subject string, version int, format string, args ...any) {
	r.Notes = append(r.Notes, Difference{subject, version, fmt.Sprintf(format, args...)})
}

func (r *CopyReport) sorted() CopyReport {
	for _, differences := range [][]Difference{r.Failures, r.Notes} {
		slices.SortFunc(differences, func(a, b Difference) int {
			return cmp.Or(strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version), strings.Compare(a.Detail, b.Detail))
		})
	}
	return *r
}

// compare reads the target again, and reports how it differs from the source.
func (c *copier) compare(ctx context.Context) error {
	after, err := c.target.snapshot(ctx, c.source.subjects())
	if err != nil {
		return err
	}
	for subject, state := range after {
		if state.unread != nil {
			c.report.fail(subject, 0, "it cannot be compared, because the target does not show %v", state.unread[0])
			continue
		}
		c.compareVersions(ctx, subject, state)
		c.compareSettings(subject, after)
	}
	subjects, err := c.target.Subjects(ctx, false)
	for _, subject := range subjects {
		if _, ok := c.source[subject]; !ok {
			c.report.note(subject, 0, "the target has it, but not from this copy")
		}
	}
	return err
}

func (c *copier) compareVersions(ctx context.Context, subject string, after subjectState) {
	copied := map[int]bool{}
	for _, v := range c.source[subject].versions {
		want, ok := c.placed[v.key()]
		if !ok {
			continue // it has been reported
		}
		copied[want.Version] = true
		got, found := after.version(want.Version)
		switch {
		case !found:
			c.report.fail(subject, v.Version, "the target has accepted it, but does not show it")
		case got.ID != want.ID:
			c.report.fail(subject, v.Version, "it has the ID %d on the target, instead of %d", got.ID, want.ID)
		case got.Deleted != want.Deleted:
			c.report.fail(subject, v.Version, "it is soft-deleted in only one of the registries")
		case !c.target.sameSchema(ctx, got, want):
			c.report.fail(subject, v.Version, "the ID %d names another schema on the target", want.ID)
		default:
			c.report.Versions++
			c.reportDisplaced(ctx, v, got)
		}
	}
	own := 0
	for _, v := range after.versions {
		if !v.Deleted && !copied[v.Version] {
			own++
		}
	}
	if own > 0 {
		c.report.note(subject, 0, "the target has %s of its own", english.Plural(own, "version", ""))
	}
}

// reportDisplaced reports a version if it has another number on the target. That is only a note, unless the version is
// live on the source and a producer's look-up does not find it on the target.
func (c *copier) reportDisplaced(ctx context.Context, v, got Version) {
	if got.Version == v.Version {
		return
	}
	detail := fmt.Sprintf("the target's versions differ, so the ID %d is version %d there", v.ID, got.Version)
	if _, err := c.target.client.LookupSchema(ctx, v.Subject, v.schema()); err != nil && !v.Deleted {
		c.report.fail(v.Subject, v.Version, "%s; consumers can read its records, but producers must register it again", detail)
		return
	}
	c.report.note(v.Subject, v.Version, "%s", detail)
}

func (c *copier) compareSettings(subject string, after snapshot) {
	for name, want := range c.source[subject].settings {
		got := after.setting(subject, name)
		detail := fmt.Sprintf("%s is %.200s on the source and %.200s on the target", name, want, cmp.Or(got, "not set"))
		switch err := c.refused[settingKey{subject, name}]; {
		case got == want:
		case err != nil:
			c.report.fail(subject, 0, "%s: %v", detail, err)
		case copiesSetting(subject, name, want):
			c.report.fail(subject, 0, "%s", detail)
		default:
			c.report.note(subject, 0, "%s", detail)
		}
	}
	for name, got := range after[subject].settings {
		if c.source[subject].settings[name] == "" {
			c.report.note(subject, 0, "%s is %.200s only on the target", name, got)
		}
	}
}

// sameSchema reports whether own, which is a version in this registry, has the schema of v. If their texts differ, it
// asks the registry to look up v's schema, and compares the IDs.
func (r *Registry) sameSchema(ctx context.Context, own, v Version) bool {
	if own.Type == v.Type && own.Text == v.Text && slices.Equal(own.References, v.References) {
		return true
	}
	found, err := r.client.LookupSchema(withDeleted(ctx, own.Deleted), own.Subject, v.schema())
	return err == nil && found.ID == own.ID
}
