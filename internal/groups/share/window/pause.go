package window

import (
	"encoding/hex"
	"strings"
	"time"
)

// withheldPause is how long a withheld record is left to the other members.
const withheldPause = time.Second

// pause keeps a span from the members that it was withheld from, so that they do not use up its
// deliveries before another member polls, or from members that may be closing (departure.go). The zero
// value keeps it from nobody.
type pause struct {
	// members is a set of tokens. It is a string so that statuses are comparable. The delivery
	// limit bounds its size.
	members string
	// departure is the number of the departure that has released the span, or 0. If it is set, the pause
	// applies to all members.
	departure uint64
	until     time.Time
}

func token(member string) string { return "<" + hex.EncodeToString([]byte(member)) + ">" }

func (p pause) excludes(c *Claim) bool {
	if p.departure > 0 {
		return p.departure > c.Departures || c.Now.Before(p.until)
	}
	return c.Now.Before(p.until) && strings.Contains(p.members, token(c.Member))
}

// with adds a member and starts the pause again. A pause that has ended forgets its members.
func (p pause) with(member string, now time.Time) pause {
	if !now.Before(p.until) {
		p.members = ""
	}
	return pause{members: p.members + token(member), until: now.Add(withheldPause)}
}
