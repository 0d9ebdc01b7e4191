package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/iggykafka/gateway/internal/test/mutate/planter"
)

const namedFile = "testdata/mutants.txt"

// lists has the directories whose lists of mutants apply, and whether each is mutated.
type lists map[string]bool

func listsOf(mutated, tested []planter.Package) lists {
	l := lists{}
	for _, pkg := range tested {
		l[pkg.Dir] = false
	}
	for _, pkg := range mutated {
		l[pkg.Dir] = true
	}
	return l
}

// covers reports whether a mutant is in a mutated package.
func (l lists) covers(m planter.Mutant) bool { return l[filepath.Dir(m.At.Filename)] }

// plantNamed plants the named bugs of each directory that has some.
func (l lists) plantNamed(p *planter.Planter) (failed error) {
	for _, dir := range slices.Sorted(maps.Keys(l)) {
		path := filepath.Join(dir, namedFile)
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = p.PlantAll(string(text))
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s:\n%w", path, err))
		}
	}
	return failed
}
