package main

import (
	"go/ast"
	"slices"
	"strings"
)

// pkg is what decides the tier of a package.
type pkg struct {
	imports, testImports []string
	hasTests             bool
	// concurrent is set if code other than tests starts a goroutine or imports a synchronization package.
	concurrent bool
}

var synchronization = []string{outside + "sync", outside + "sync/atomic", outside + "golang.org/x/sync/errgroup", "internal/util/iolock", "internal/util/tasks"}

func (p *pkg) add(file string, parsed *ast.File) {
	if strings.HasSuffix(file, "_test.go") {
		p.hasTests = true
		for _, spec := range parsed.Imports {
			p.testImports = append(p.testImports, dirOf(spec))
		}
		return
	}
	for node := range ast.Preorder(parsed) {
		switch node := node.(type) {
		case *ast.ImportSpec:
			p.imports = append(p.imports, dirOf(node))
			p.concurrent = p.concurrent || slices.Contains(synchronization, dirOf(node))
		case *ast.GoStmt:
			p.concurrent = true
		}
	}
}

// linksGateway reports whether the test binary of a directory contains the root package or app.
func (g *graph) linksGateway(dir string) bool {
	seen := map[string]bool{}
	for queue := append([]string{dir}, g.packages[dir].testImports...); len(queue) > 0; queue = queue[1:] {
		if next := queue[0]; !seen[next] && g.packages[next] != nil {
			seen[next], queue = true, append(queue, g.packages[next].imports...)
		}
	}
	return seen["."] || seen["app"]
}

// tier returns "unit", "system" or "smoke". `make test` runs the root package and the smoke test although they link the gateway.
func (g *graph) tier(dir string) string {
	switch {
	case dir == "." || dir == "internal/test/smoke":
		return "smoke"
	case g.linksGateway(dir):
		return "system"
	}
	return "unit"
}
