package assess

import "time"

// This file deals with times from a clock that was ahead. Say that a replica starts at 12:00 with a clock that shows
// 20:00, which NTP then corrects. For eight hours, "complete until 20:00" would hide every missing record.

// maxCommandSkew is how far a stored time may be ahead of a command's clock. A command often runs on another machine
// than the run that has stored the time, and that machine's clock may be behind.
const maxCommandSkew = 5 * time.Minute

// CorrectTime returns a past time as the clock would now show it, or the zero time if that is unknown.
//
// A time that this process has read also has a monotonic reading, which tells its age although the wall clock has been
// set back since. A stored time has none, so it is unknown if it lies in the future.
func CorrectTime(past, now time.Time) time.Time {
	const minStep = 100 * time.Millisecond // the two clocks are not read at the same instant
	age, ageByWallClock := now.Sub(past), now.Round(0).Sub(past)
	switch {
	case age < 0:
		return time.Time{}
	case age-ageByWallClock > minStep:
		return now.Add(-age)
	}
	return past
}

// correctTime is CorrectTime at the time of the snapshot, with a tolerance for commands.
func (a *assessor) correctTime(past time.Time) time.Time {
	if a.inCommand() {
		return CorrectTime(past, a.Snapshot.BeganAt.Add(maxCommandSkew))
	}
	return CorrectTime(past, a.Snapshot.BeganAt)
}
