package observe

import (
	"bytes"
	"slices"
)

// tailVerdict is the result so far of [Comparer.Ends], which compares the source's records, one at a time, with the
// last ones that were copied.
type tailVerdict struct {
	Match
	// missing are the copied records that the source has neither shown nor superseded.
	missing []fingerprint
	// matched is the last offset at which both sides have the same record, or -1.
	matched int64
}

// decided reports whether no further record can change the verdict.
func (v tailVerdict) decided() bool { return v.Fault != nil || v.Unsure }

// tailRules say which differences compaction can explain.
type tailRules struct {
	// last is the offset of the last copied record, or -1.
	last int64
	// mirror says that the copied records were read from the target, which compacts too.
	mirror bool
	// compactedBelow is that of the Partition.
	compactedBelow int64
}

// judge returns the verdict after the source's next record. It changes and keeps none of its arguments.
func (rules tailRules) judge(v tailVerdict, source fingerprint) tailVerdict {
	i := slices.IndexFunc(v.missing, func(f fingerprint) bool { return f.offset == source.offset })
	copied := i >= 0
	switch {
	case copied && v.missing[i].hash == source.hash:
		v.matched = source.offset
	case !copied && rules.mirror && source.offset < rules.compactedBelow:
		// The mirror may have compacted this record before the source did. If the mirror has no later record,
		// nothing is left that could confirm the source's tail.
		v.Unsure = source.offset > rules.last
	default:
		v.Fault = replaced(source.offset)
	}
	explained := func(f fingerprint) bool { return f.offset == v.matched || rules.supersedes(source, f) }
	if slices.ContainsFunc(v.missing, explained) {
		v.missing = slices.DeleteFunc(slices.Clone(v.missing), explained)
	}
	return v
}

// supersedes reports whether compaction may have removed a copied record because of a later one with its key.
func (rules tailRules) supersedes(later, copied fingerprint) bool {
	return copied.offset < min(later.offset, rules.compactedBelow) && copied.key != nil && bytes.Equal(copied.key, later.key)
}
