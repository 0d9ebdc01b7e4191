package state

import (
	"iter"
	"strings"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file has the notes about ACLs and quotas. Their keys begin with accessPrefix, and their values have the marker of
// format.MigrationAccess.

const (
	accessPrefix = "access "
	// SkippedACLsNote and SkippedQuotasNote are set if the last run has left those out.
	SkippedACLsNote   = accessPrefix + "skipped ACLs"
	SkippedQuotasNote = accessPrefix + "skipped quotas"
	// TracksACLsNote is set once a run has stored an ACLStatus for the source's ACLs.
	TracksACLsNote = accessPrefix + "tracked"

	aclNotePrefix = accessPrefix + "of "
)

// ACLStatus is what the runs know of one of the source's ACLs. It is empty if they know nothing.
type ACLStatus string

const (
	// ACLCopied is an ACL that the runs copy: an ALLOW, or a DENY WRITE that is as old as the migration.
	ACLCopied ACLStatus = "copied"
	// ACLHeldBack is a newer DENY WRITE, about which the operator has yet to decide.
	ACLHeldBack ACLStatus = "held back"
	// ACLLeftOut is a newer DENY WRITE that the operator does not want on the target.
	ACLLeftOut ACLStatus = "left out"
)

// ACLStatus returns the status of the ACL with a key.
func (s *State) ACLStatus(key string) ACLStatus { return ACLStatus(s.Notes[aclNotePrefix+key]) }

// ACLStatuses returns the key and the status of each ACL that has one.
func (s *State) ACLStatuses() iter.Seq2[string, ACLStatus] {
	return func(yield func(string, ACLStatus) bool) {
		for note, value := range s.Notes {
			key, isACL := strings.CutPrefix(note, aclNotePrefix)
			if isACL && !yield(key, ACLStatus(value)) {
				return
			}
		}
	}
}

// EntriesToSetACLStatus returns the entry that sets an ACL's status, unless it has that status already.
func (s *State) EntriesToSetACLStatus(key string, status ACLStatus) []Entry {
	return s.EntriesToSetNote(NoTopic, aclNotePrefix+key, string(status))
}

// EntriesToSetFlag returns the entry that sets or removes a note whose value does not matter.
func (s *State) EntriesToSetFlag(key string, set bool) []Entry {
	if set {
		return s.EntriesToSetNote(NoTopic, key, "yes")
	}
	return s.EntriesToSetNote(NoTopic, key, "")
}

// Skips reports whether the last run has left out the ACLs, and the quotas. Earlier releases store that only for
// mirrors, among the exclusions.
func (s *State) Skips() (acls, quotas bool) {
	acls, quotas = s.Notes[SkippedACLsNote] != "", s.Notes[SkippedQuotasNote] != ""
	for exclusion := range strings.SplitSeq(s.Notes[ExclusionsNote], "\n") {
		acls = acls || exclusion == ExcludedACLs
		quotas = quotas || exclusion == ExcludedQuotas
	}
	return acls, quotas
}

// The lines of ExclusionsNote for a run that skips ACLs or quotas.
const (
	ExcludedACLs   = "the ACLs"
	ExcludedQuotas = "the quotas"
)

// checkFormat fails for a note about access that a newer version has written.
func (e *Note) checkFormat() error {
	if !strings.HasPrefix(e.key, accessPrefix) {
		return nil
	}
	return format.MigrationAccess.Check([]byte(e.value))
}
