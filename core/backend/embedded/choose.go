package embedded

import (
	"cmp"
	"maps"
	"slices"
)

// chooseFiles decides, during recovery, which of the files in the directory make up a partition's
// log, and stores their base offsets in f.chosenBases.
//
// Several files can have the same base offset, because each rewrite by compaction creates a file
// with a higher generation number. The metadata store names the current generation of each segment,
// and normally that file is chosen.
//
// In a backup of a running store, however, compaction may have replaced segments between the
// copying of the metadata and of the files. If the named file is missing, another generation is
// used as a substitute, even one that is marked for deletion. The oldest is preferred, because it
// is certain to be complete.
func (f *storedPartition) chooseFiles() {
	// f.present lists the files in the directory. f.generations has the metadata's generations.
	slices.SortFunc(f.present, func(a, b segmentID) int {
		return cmp.Or(cmp.Compare(a.base, b.base), cmp.Compare(a.generation, b.generation))
	})
	// hasFile says, by base offset, whether there is a file to use for the segment.
	hasFile := map[int64]bool{}
	for _, id := range f.present {
		hasFile[id.base] = hasFile[id.base] || id.generation == f.generations[id.base] && !f.obsolete[id]
	}
	// missing holds the base offsets of the segments in the metadata that have no such file.
	missing := slices.DeleteFunc(f.recordedBases(), func(base int64) bool { return hasFile[base] })
	// needed reports whether a file begins within the offsets of a missing segment. f.sealed has the
	// end offset (next) of each segment other than the active one.
	needed := func(id segmentID) bool {
		return slices.ContainsFunc(missing, func(base int64) bool {
			return id.base == base || base < id.base && id.base < f.sealed[base].next
		})
	}
	for _, id := range f.present {
		switch {
		case f.obsolete[id] && (hasFile[id.base] || !needed(id)): // obsolete: marked for deletion
			continue
		case !hasFile[id.base]: // use this file as a substitute
			hasFile[id.base], f.substitute[id.base], f.generations[id.base] = true, true, id.generation
			delete(f.obsolete, id)
		case id.generation != f.generations[id.base]:
			f.p.dir.reportStray(f.file(id), "ignoring a segment file whose compaction generation does not match the metadata")
			continue
		}
		f.chosenBases = append(f.chosenBases, id.base)
	}
}

// recordedBases returns the base offsets of the segments in the metadata, in order.
func (f *storedPartition) recordedBases() []int64 {
	bases := slices.Collect(maps.Keys(f.sealed))
	if f.state != nil && f.state.active >= 0 {
		bases = append(bases, f.state.active)
	}
	slices.Sort(bases)
	return slices.Compact(bases)
}

func (f *storedPartition) file(id segmentID) string {
	return f.p.fs.PathJoin(f.p.topic.dir, segmentFile(f.p.index, id.base, id.generation))
}

// path returns the path of the chosen file for the segment with the given base offset.
func (f *storedPartition) path(base int64) string {
	return f.file(segmentID{base, f.generations[base]})
}
