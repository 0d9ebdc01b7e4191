// Command selecttests prints the arguments of go test for a target of the Makefile, so that no list
// is kept by hand and no test runs twice. Run it in the module's root.
//
//	selecttests unit         the packages that do not link the whole gateway
//	selecttests concurrent   those of them that start or synchronize goroutines
//	selecttests system       the packages that link the whole gateway, other than the root and the smoke test
//	selecttests long         the tests of `make test` that -short shortens or skips
//	selecttests iggy         the tests that can use a real Iggy server
//	selecttests clients      the tests that use code with the build tag clients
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

const (
	module  = "github.com/iggykafka/gateway"
	outside = "outside/"
)

// realServer is the function that finds a real server's binary for every test.
var realServer = name{"core/backend/iggy/iggytest", "findOrSkip"}

// shortened are the functions that depend on the flag -short.
var shortened = []name{{outside + "testing", "Short"}, {outside + "pgregory.net/rapid", "Check"}, {outside + "pgregory.net/rapid", "MakeCheck"}}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: selecttests unit | concurrent | system | long | iggy | clients")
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
	tests, packages := map[string]bool{}, map[string]bool{}
	switch target {
	case "unit", "system", "concurrent":
		for dir, p := range g.packages {
			tier := g.tier(dir)
			// A package without tests is listed too, so that it is compiled.
			if tier == target || target == "concurrent" && tier == "unit" && p.concurrent && p.hasTests {
				packages["./"+dir] = true
			}
		}
	default:
		used := map[string][]name{"iggy": {realServer}, "long": shortened, "clients": g.tagged}[target]
		for _, test := range g.testsThatUse(used) {
			if target != "long" || g.tier(test.dir) != "system" {
				tests[test.identifier], packages["./"+test.dir] = true, true
			}
		}
	}
	if len(packages) == 0 {
		return fmt.Errorf("no test belongs to %q", target)
	}
	args := join(packages, " ")
	if len(tests) > 0 {
		args = fmt.Sprintf("-run '^(%s)$' %s", join(tests, "|"), args)
	}
	_, err = fmt.Fprintln(w, args)
	return err
}

func join(set map[string]bool, separator string) string {
	return strings.Join(slices.Sorted(maps.Keys(set)), separator)
}
