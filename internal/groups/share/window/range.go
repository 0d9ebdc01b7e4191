package window

// Range is a run of offsets, both ends included. It is empty if Last is below First.
type Range struct{ First, Last int64 }

// Len returns the number of offsets.
func (r Range) Len() int64 { return max(r.Last-r.First+1, 0) }

// Contains reports whether an offset is in the range.
func (r Range) Contains(offset int64) bool { return r.First <= offset && offset <= r.Last }

// Intersect returns the offsets that are in both ranges.
func (r Range) Intersect(other Range) Range {
	return Range{max(r.First, other.First), min(r.Last, other.Last)}
}

// head returns the first n offsets, or all if there are fewer.
func (r Range) head(n int64) Range { return Range{r.First, r.First + min(n, r.Len()) - 1} }

// AppendOffset adds an offset to ascending ranges that end below it.
func AppendOffset(ranges []Range, offset int64) []Range {
	if n := len(ranges); n > 0 && ranges[n-1].Last == offset-1 {
		ranges[n-1].Last = offset
		return ranges
	}
	return append(ranges, Range{offset, offset})
}

// Delivered is a range whose records have been delivered equally often.
type Delivered struct {
	Range
	Count int16
}

// Subtract returns the parts of from that are not in remove. Both are ascending and disjoint.
func Subtract(from []Delivered, remove []Range) (rest []Delivered) {
	for _, d := range from {
		for ; len(remove) > 0 && remove[0].First <= d.Last; remove = remove[1:] {
			if remove[0].First > d.First {
				rest = append(rest, Delivered{Range{d.First, remove[0].First - 1}, d.Count})
			}
			if remove[0].Last >= d.Last {
				d.First = d.Last + 1
				break
			}
			d.First = max(d.First, remove[0].Last+1)
		}
		if d.Len() > 0 {
			rest = append(rest, d)
		}
	}
	return rest
}
