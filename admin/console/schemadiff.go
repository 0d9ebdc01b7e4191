package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// schemaChanges are the differences between two versions of a subject.
type schemaChanges struct {
	From           int
	Added, Removed int
	// Hunks are the changed lines with those around them. They lack the later ones if Truncated is set.
	Hunks     [][]changedLine
	Truncated bool
}

type changedLine struct {
	Text           string
	Added, Removed bool
}

func compareSchemas(from, to schemas.Version) *schemaChanges {
	const headerLines = 3
	changes := &schemaChanges{From: from.Version}
	lines := slices.Collect(strings.Lines(string(diff.Diff("", comparedText(from), "", comparedText(to)))))
	left := shownSchemaBytes
	for _, line := range lines[min(headerLines, len(lines)):] {
		mark, text := line[0], strings.TrimSuffix(line[1:], "\n")
		switch mark {
		case '+':
			changes.Added++
		case '-':
			changes.Removed++
		}
		left -= len(line)
		switch last := len(changes.Hunks) - 1; {
		case left < 0:
			changes.Truncated = true
		case mark == '@':
			changes.Hunks = append(changes.Hunks, nil)
		default:
			changes.Hunks[last] = append(changes.Hunks[last], changedLine{escape.Text(text), mark == '+', mark == '-'})
		}
	}
	return changes
}

// comparedText has one layout for all versions. It includes the references, because a version may differ only in them.
func comparedText(v schemas.Version) []byte {
	text := []byte(schemas.ContentOf(v.Type, v.Text).String())
	for _, r := range v.References {
		text = fmt.Appendf(text, "reference %q: %q, version %d\n", r.Name, r.Subject, r.Version)
	}
	return text
}
