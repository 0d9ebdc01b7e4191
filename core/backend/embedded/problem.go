package embedded

import (
	"fmt"
	"sync"

	"go.uber.org/zap"
)

// Problem is something wrong with the files of a store.
type Problem struct {
	// Path is the file or directory.
	Path string
	// Description says what is wrong, and Action what Repair does about it.
	Description, Action string

	stray bool // Path is no part of the store
}

// problemList collects problems from concurrent recoveries.
type problemList struct {
	mu  sync.Mutex
	all []Problem
}

func (s *Store) report(p Problem) {
	if s.problems == nil {
		return
	}
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	s.problems.all = append(s.problems.all, p)
}

// stray notes a file or directory that the store leaves alone.
func (s *Store) stray(path, message string) {
	s.log.Warn(message, zap.String("path", path))
	s.report(Problem{Path: path, Description: "it is not part of any topic's log", Action: "move it to " + quarantineDir, stray: true})
}

func (p *partition) problem(path, description, action string) Problem {
	return Problem{Path: path, Description: fmt.Sprintf("%s: %s", p.name(), description), Action: action}
}
