package embedded

import (
	"fmt"
	"strings"
	"sync"

	"go.uber.org/zap"
)

// Problem is something wrong with the files of a store.
type Problem struct {
	// Path is the file or directory.
	Path string
	// Description says what is wrong, and Action what Repair does about it.
	Description, Action string

	stray bool // Path does not belong to the store
}

// problemList collects the problems that are found while partitions are recovered concurrently.
type problemList struct {
	mu  sync.Mutex
	all []Problem
}

func (p *partition) newProblem(path, description, action string) Problem {
	return Problem{Path: path, Description: fmt.Sprintf("%s: %s", p.name(), description), Action: action}
}

// oneLine wraps an error, and removes the line breaks from its text.
type oneLine struct{ error }

func (e oneLine) Error() string { return strings.Join(strings.Fields(e.error.Error()), " ") }
func (e oneLine) Unwrap() error { return e.error }

// errorField returns the log field for an error. zap.Error would print the stack
// traces that Pebble's errors carry.
func errorField(err error) zap.Field { return zap.String("error", oneLine{err}.Error()) }
