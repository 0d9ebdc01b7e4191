// Command selecttests prints the arguments of go test for the tests that a slower target adds to
// `make test`, so that it does not run the others again. Run it in the module's root.
//
//	selecttests iggy      the tests that can use a real Iggy server
//	selecttests clients   the tests that use code with the build tag clients
//
// It follows names through the source, so it may select too much, but not too little.
package main

import (
	"fmt"
	"go/build"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
)

const module = "github.com/iggykafka/gateway"

// realServer is the function that finds a real server's binary for every test.
var realServer = name{"core/backend/iggy/iggytest", "findOrSkip"}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: selecttests iggy | clients")
	}
	if err := run(os.Stdout, ".", os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(w io.Writer, root, target string) error {
	ctx := build.Default
	ctx.CgoEnabled, ctx.BuildTags = true, []string{"synctests", target}
	g, err := load(ctx, root, target)
	if err != nil {
		return err
	}
	used := g.tagged
	if target == "iggy" {
		used = []name{realServer}
	}
	tests, packages := map[string]bool{}, map[string]bool{}
	for _, test := range g.testsThatUse(used) {
		tests[test.identifier], packages["./"+test.dir] = true, true
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test belongs to %q", target)
	}
	_, err = fmt.Fprintf(w, "-run '^(%s)$' %s\n", join(tests, "|"), join(packages, " "))
	return err
}

func join(set map[string]bool, separator string) string {
	return strings.Join(slices.Sorted(maps.Keys(set)), separator)
}
