package server

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.uber.org/zap"
)

// namedHolders is how many addresses, and how many users, the log names at a connection limit.
const namedHolders = 5

// holders returns log fields with the addresses and users that have the most connections, if a limit on all clients
// of the server or of the listener has been reached.
func (l *listener) holders(limit error) []zap.Field {
	ofServer := errors.Is(limit, errFull)
	if !ofServer && !errors.Is(limit, errListenerFull) {
		return nil
	}
	addresses, users := map[string]int{}, map[string]int{}
	l.s.mu.Lock()
	for c := range l.s.conns {
		if !ofServer && c.listener != l {
			continue
		}
		if c.from.IsValid() { // a proxy may not have named its client yet
			addresses[c.from.String()]++
		}
		if c.user != "" {
			users[c.user]++
		}
	}
	l.s.mu.Unlock()
	return []zap.Field{zap.Strings("top_addresses", largestCounts(addresses)), zap.Strings("top_users", largestCounts(users))}
}

// largestCounts returns the names with the highest counts, in the form "name (count)".
func largestCounts(counts map[string]int) []string {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	names = names[:min(len(names), namedHolders)]
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%d)", name, counts[name])
	}
	return names
}
