package rewrite

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// idle is a partition whose log is compacted up to its end at 100, and has nothing to remove.
func idle() Facts {
	return Facts{Enabled: true, CanRoll: true, SegmentSize: 1000, Clean: 100, Cleanable: 100, Counted: true, Live: 2000, Collected: true}
}

func TestNext(t *testing.T) {
	t.Parallel()
	wasteful := func(f *Facts) { f.Hidden, f.Garbage = 90, 2000 }
	late := func(f *Facts) { f.Hidden, f.Late = 90, true }
	crowded := func(f *Facts) { f.Hidden, f.Crowded = 90, true }
	measured := func(sealed, end int64) func(*Facts) {
		return func(f *Facts) { f.Segments, f.Measured = &Segments{Sealed: sealed, End: end}, end }
	}
	rolled := func(f *Facts) { f.Segments.Rolled = true }
	copied := func(f *Facts) { f.Base, f.Hidden, f.Garbage = Base{Cut: 100, Erased: 90, Bytes: 2500}, 0, 0 }
	passed := func(garbage int64) func(*Facts) {
		return func(f *Facts) { f.Measured, f.Clean, f.Hidden, f.Live, f.Garbage = 100, 120, 119, 10, garbage }
	}
	kept := func(sealed, end int64) func(*Facts) {
		return func(f *Facts) {
			f.Base.Bytes, f.Measured, f.Cleanable = 10, 100, end
			f.Segments = new(Segments{Sealed: sealed, End: 100, Kept: true}.At(end))
		}
	}
	blocked := func(f *Facts) { f.Blocked = true }
	records := func(f *Facts) { f.CanRoll = false }
	disabled := func(f *Facts) { f.Enabled = false }
	type changes []func(*Facts)
	for name, c := range map[string]struct {
		changes
		want Step
	}{
		"idle":                            {nil, Wait},
		"new leader":                      {changes{func(f *Facts) { f.Collected = false }}, Collect},
		"less garbage than live data":     {changes{wasteful, func(f *Facts) { f.Garbage-- }}, Wait},
		"less garbage than a segment":     {changes{wasteful, func(f *Facts) { f.SegmentSize = 2001 }}, Wait},
		"wasteful":                        {changes{wasteful}, Measure},
		"wasteful and measured":           {changes{wasteful, measured(2, 100)}, Copy},
		"the pass has not counted":        {changes{wasteful, measured(2, 100), func(f *Facts) { f.Counted = false }}, Pass},
		"the log has grown":               {changes{wasteful, measured(2, 120), func(f *Facts) { f.Cleanable = 120 }}, Pass},
		"an open transaction":             {changes{wasteful, measured(2, 120)}, Hold},
		"crowded despite that":            {changes{crowded, measured(2, 120)}, Copy},
		"copied":                          {changes{measured(2, 100), copied, func(f *Facts) { f.Collected = false }}, Delete},
		"copied less than was measured":   {changes{measured(2, 101), copied}, Wait},
		"and more is stranded than that":  {changes{measured(3, 101), copied, func(f *Facts) { f.Cleanable = 101 }}, Pass},
		"nothing is sealed":               {changes{measured(0, 100), copied}, Wait},
		"crash before the deletion":       {changes{copied}, Measure},
		"a segment may be sealed by now":  {changes{copied, passed(10)}, Measure},
		"but the records are mostly new":  {changes{copied, passed(9)}, Wait},
		"the last segment is kept":        {changes{copied, kept(0, 100)}, Wait},
		"until a record follows":          {changes{copied, kept(0, 101)}, Pass},
		"but the others go first":         {changes{copied, kept(1, 101)}, Delete},
		"late":                            {changes{late}, Roll},
		"late, and only measured":         {changes{late, measured(2, 100)}, Roll},
		"late and rolled":                 {changes{late, measured(1, 100), rolled}, Copy},
		"late without anything to erase":  {changes{func(f *Facts) { f.Late = true }}, Wait},
		"late and expired":                {changes{func(f *Facts) { f.Late, f.Start = true, 10 }}, Roll},
		"expired only in the base":        {changes{copied, measured(0, 100), func(f *Facts) { f.Stored, f.Late, f.Expired = 100, true, true }}, Copy},
		"late only in the base":           {changes{copied, late, func(f *Facts) { f.Stored = 100 }}, Measure},
		"late in the active segment":      {changes{late, copied, func(f *Facts) { f.Measured = 100 }}, Roll},
		"blocked, so no further filler":   {changes{late, measured(1, 100), rolled, copied, blocked}, Wait},
		"blocked, and wasteful again":     {changes{measured(1, 100), copied, blocked, wasteful}, Copy},
		"record format, late":             {changes{records, late, measured(0, 100)}, Copy},
		"record format, nothing sealed":   {changes{records, late, copied, measured(0, 120)}, Wait},
		"record format, sealed by now":    {changes{records, late, copied, measured(1, 120), func(f *Facts) { f.Clean = 120 }}, Copy},
		"not rewritten":                   {changes{disabled, wasteful, late, crowded}, Wait},
		"not rewritten any more":          {changes{disabled, measured(2, 100), copied}, Wait},
		"not rewritten, the base expired": {changes{disabled, copied, func(f *Facts) { f.Start = 100 }}, Drop},
	} {
		f := idle()
		for _, change := range c.changes {
			change(&f)
		}
		require.Equal(t, c.want, Next(f), name)
	}
}

func TestNothingNeededIsGivenUp(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := func() int64 { return rapid.Int64Range(0, 3).Draw(t, "n") }
		is := func() bool { return rapid.Bool().Draw(t, "is") }
		f := Facts{
			Enabled: is(), CanRoll: is(), SegmentSize: n() + 1, Base: Base{Cut: n(), Erased: n()}, Start: n(), Stored: n(), Clean: n(), Cleanable: n(),
			Hidden: n(), Counted: is(), Live: n(), Garbage: n(), Crowded: is(), Late: is(), Expired: is(), Blocked: is(), Measured: n(), Collected: is(),
		}
		if is() {
			f.Segments = &Segments{Sealed: n(), End: n(), Rolled: is()}
		}
		switch Next(f) {
		case Delete:
			require.True(t, f.Enabled && f.Segments.End <= f.Base.Cut)
		case Copy:
			require.True(t, f.Enabled && f.Counted)
		case Roll:
			require.True(t, f.Enabled && f.CanRoll && f.Late)
		case Drop:
			require.GreaterOrEqual(t, f.Start, f.Base.Cut)
		}
	})
}
