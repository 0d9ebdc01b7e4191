package lag

import (
	"fmt"
	"time"
)

// UnknownAge stands for an age that is not known.
const UnknownAge time.Duration = -1

// tellingAge is the smallest age that is worth reporting as a minimum.
const tellingAge = 30 * time.Second

// Oldest combines the ages in several partitions. The zero value has none.
type Oldest struct {
	age        time.Duration
	known      bool // the age in some partition
	incomplete bool // a record may wait in a partition of unknown age
}

// Add adds a partition's age, and its lag in records, which is negative if it is unknown.
func (o *Oldest) Add(age time.Duration, records int64) {
	switch {
	case age >= 0:
		o.age, o.known = max(o.age, age), true
	case records != 0:
		o.incomplete = true
	}
}

// Age returns the largest known age. If a record may wait in a partition of unknown age, that is only a minimum. A small
// one would make a stuck group look current, so the result is then [UnknownAge].
func (o Oldest) Age() time.Duration {
	if !o.known || o.incomplete && o.age < tellingAge {
		return UnknownAge
	}
	return o.age
}

// FormatAge returns a known age in its two largest units, as in 0s, 42s, 5m10s, 3h5m and 2d4h.
func FormatAge(age time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case age >= day:
		return fmt.Sprintf("%dd%dh", age/day, age%day/time.Hour)
	case age >= time.Hour:
		return fmt.Sprintf("%dh%dm", age/time.Hour, age%time.Hour/time.Minute)
	}
	return age.Truncate(time.Second).String()
}
