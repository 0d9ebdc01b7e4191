package catalog

import (
	"cmp"
	"slices"
)

// DeleteSubject deletes all versions of a subject, and returns them. A soft deletion hides them,
// but their IDs stay readable. A permanent one must follow a soft one.
func (c *Catalog) DeleteSubject(subject string, permanent bool) ([]*Version, []Record, error) {
	all, err := c.Versions(subject, true)
	live := c.versionsOf(subject, false)
	switch err = cmp.Or(err, c.checkWritable(subject)); {
	case err != nil:
		return nil, nil, err
	case permanent && live != nil:
		return nil, nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted.", subject)
	case permanent:
		config, _ := c.setting(configKey, subject)
		mode, _ := c.setting(modeKey, subject)
		return all, slices.Concat(purges(all), tombstones(config.keys), tombstones(mode.keys)), c.checkUnreferenced(all)
	case live == nil:
		return nil, nil, Errorf(SubjectSoftDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete permanently.", subject)
	}
	deletion := Record{encode(key{Type: deleteSubjectKey, Subject: &subject}), encode(subjectDeletion{subject, all[len(all)-1].Version})}
	return live, []Record{deletion}, c.checkUnreferenced(live)
}

// DeleteVersion is DeleteSubject for one version, which may be Latest.
func (c *Catalog) DeleteVersion(subject string, number int, permanent bool) (*Version, []Record, error) {
	v, err := c.Version(subject, number, permanent || number != Latest)
	switch err = cmp.Or(err, c.checkWritable(subject)); {
	case err != nil:
		return nil, nil, err
	case permanent && !v.Deleted:
		return nil, nil, Errorf(VersionNotSoftDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted.", subject, v.Version)
	case permanent:
		return v, purges([]*Version{v}), c.checkUnreferenced([]*Version{v})
	case v.Deleted:
		return nil, nil, Errorf(VersionSoftDeleted, "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently.", subject, v.Version)
	}
	return v, []Record{v.softDeleted().record()}, c.checkUnreferenced([]*Version{v})
}

// checkUnreferenced fails if one of the versions to delete, which are sorted, is referred to by a version that stays.
//
// A soft-deleted referrer does not prevent a soft deletion, but it prevents a permanent one. The referrer's ID is still
// readable, and would change its meaning if the deleted version's number went to another schema.
func (c *Catalog) checkUnreferenced(versions []*Version) error {
	for _, v := range versions {
		for referrer := range c.Referrers(v) {
			_, deletedToo := slices.BinarySearchFunc(versions, referrer, compareVersions)
			permanent := v.Deleted // only a soft-deleted version can be deleted permanently
			if !deletedToo && (permanent || !referrer.Deleted) {
				return Errorf(Referenced, "One or more references exist to version %d of subject '%s'. Delete version %d of subject '%s' in the same way first.",
					v.Version, v.Subject, referrer.Version, referrer.Subject)
			}
		}
	}
	return nil
}

// purges returns the records that delete versions permanently. An ID is retired even if other
// versions still have it, which is harmless.
func purges(versions []*Version) (records []Record) {
	for _, v := range versions {
		records = append(append(records, tombstones(v.keys)...), retiredID{v.ID, v.guid()}.record())
	}
	return records
}
