package window

import (
	"encoding/hex"
	"strings"
	"time"
)

// withheldPause is how long a withheld record is left to the other members.
const withheldPause = time.Second

// pause keeps a span from the members that it was withheld from, so that they do not use up its
// deliveries before another member polls. The zero value keeps it from nobody.
type pause struct {
	// members is a set of tokens. It is a string so that statuses are comparable. The delivery
	// limit bounds its size.
	members string
	until   time.Time
}

func token(member string) string { return "<" + hex.EncodeToString([]byte(member)) + ">" }

func (p pause) excludes(member string, now time.Time) bool {
	return now.Before(p.until) && strings.Contains(p.members, token(member))
}

// with adds a member and starts the pause again. A pause that has ended forgets its members.
func (p pause) with(member string, now time.Time) pause {
	if !now.Before(p.until) {
		p.members = ""
	}
	return pause{p.members + token(member), now.Add(withheldPause)}
}
