package failedjobs

import (
	"crypto/sha256"
	"fmt"
	"math"
	"strings"
)

// Which of a group's dead letters are open is stored as an ordinary commit in the dead-letter topic, which is called a
// bookmark. Each pair of a share group and a topic that it reads has a group ID for its bookmarks. No consumer uses
// that ID, so lists of groups and __consumer_offsets leave it out,
// and its offsets never expire.

const bookmarkPrefix = "__dlq."

// BookmarkGroup returns the group ID under which a share group's bookmarks for one topic are committed.
func BookmarkGroup(group, topic string) string {
	id := bookmarkPrefix + topic + ":" + group
	if len(id) > math.MaxInt16 { // the longest group ID
		return fmt.Sprintf("%s%s:%x", bookmarkPrefix, topic, sha256.Sum256([]byte(group)))
	}
	return id
}

// OwnerOfBookmarks reverses [BookmarkGroup]. ok is false for the ID of any other group. If the share group's ID was too
// long, group is its hash.
func OwnerOfBookmarks(id string) (group, topic string, ok bool) {
	rest, hasPrefix := strings.CutPrefix(id, bookmarkPrefix)
	topic, group, found := strings.Cut(rest, ":")
	return group, topic, hasPrefix && found
}

// IsBookmarkGroup reports whether a group ID is a result of [BookmarkGroup].
func IsBookmarkGroup(id string) bool {
	_, _, ok := OwnerOfBookmarks(id)
	return ok
}
