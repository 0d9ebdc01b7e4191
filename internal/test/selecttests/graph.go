package main

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// name is a top-level declaration. A method counts as a part of its type.
type name struct{ dir, identifier string }

// mention is a declaration that has another one's identifier.
type mention struct {
	by     name
	inTest bool
}

// graph holds which declarations of a module mention which others.
type graph struct {
	users map[name][]mention
	// testOnly says for each declaration whether only test files have it.
	testOnly map[name]bool
	tests    map[name]bool
	// tagged are the declarations in files whose build constraint has the tag.
	tagged []name
	// packages are by directory.
	packages map[string]*pkg
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

func load(root, tag string) (*graph, error) {
	ctx := build.Default
	ctx.CgoEnabled, ctx.BuildTags = true, []string{"synctests", tag}
	g := &graph{users: map[name][]mention{}, testOnly: map[name]bool{}, tests: map[name]bool{}, packages: map[string]*pkg{}}
	constraint := regexp.MustCompile(`(?m)^//go:build .*\b` + tag + `\b`)
	return g, fs.WalkDir(os.DirFS(root), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		if entry.IsDir() {
			if _, err := os.Stat(filepath.Join(root, file, "go.mod")); err == nil || entry.Name() == "testdata" || entry.Name()[0] == '.' {
				return fs.SkipDir
			}
			return nil
		}
		if ok, err := ctx.MatchFile(filepath.Join(root, path.Dir(file)), entry.Name()); !ok || path.Ext(file) != ".go" {
			return err
		}
		source, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			return err
		}
		return g.add(file, source, constraint.Match(source))
	})
}

func (g *graph) add(file string, source []byte, tagged bool) error {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	dir, imported := path.Dir(file), importsOf(parsed)
	if g.packages[dir] == nil {
		g.packages[dir] = &pkg{}
	}
	g.packages[dir].add(file, parsed)
	inTest := strings.HasSuffix(file, "_test.go")
	for identifier, node := range declarations(parsed) {
		user := name{dir, identifier}
		if _, known := g.testOnly[user]; !known || !inTest {
			g.testOnly[user] = inTest
		}
		if tagged {
			g.tagged = append(g.tagged, user)
		}
		if inTest && testName.MatchString(identifier) && identifier != "TestMain" {
			g.tests[user] = true
		}
		var visit func(ast.Node) bool
		visit = func(n ast.Node) bool {
			var used name
			switch n := n.(type) {
			case *ast.Ident:
				used = name{dir, n.Name}
			case *ast.SelectorExpr:
				ast.Inspect(n.X, visit)
				if qualifier, ok := n.X.(*ast.Ident); ok {
					used = name{imported[qualifier.Name], n.Sel.Name}
				}
			default:
				return true
			}
			g.users[used] = append(g.users[used], mention{user, inTest})
			return false
		}
		ast.Inspect(node, visit)
	}
	return nil
}

// importsOf returns the directories of a file's imports, by their names in the file.
func importsOf(file *ast.File) map[string]string {
	dirs := map[string]string{}
	for _, spec := range file.Imports {
		local := path.Base(strings.Trim(spec.Path.Value, `"`))
		if spec.Name != nil {
			local = spec.Name.Name
		}
		dirs[local] = dirOf(spec)
	}
	return dirs
}

// dirOf returns the directory of an imported package, or outside/PATH for one of another module.
func dirOf(spec *ast.ImportSpec) string {
	importPath := strings.Trim(spec.Path.Value, `"`)
	if rest, ok := strings.CutPrefix(importPath, module); ok {
		return path.Join(".", rest)
	}
	return outside + importPath
}

func declarations(file *ast.File) iter.Seq2[string, ast.Node] {
	return func(yield func(string, ast.Node) bool) {
		more := true
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				more = more && yield(owner(n), n)
			case *ast.TypeSpec:
				more = more && yield(n.Name.Name, n)
			case *ast.ValueSpec:
				for _, identifier := range n.Names {
					more = more && yield(identifier.Name, n)
				}
			default:
				return true
			}
			return false
		})
	}
}

// owner returns the name of a function, or of a method's type.
func owner(f *ast.FuncDecl) string {
	if f.Recv != nil {
		for n := range ast.Preorder(f.Recv.List[0].Type) {
			if identifier, ok := n.(*ast.Ident); ok {
				return identifier.Name
			}
		}
	}
	return f.Name.Name
}

// testsThatUse returns the tests that are among the declarations, or lead to one of them.
func (g *graph) testsThatUse(declarations []name) (tests []name) {
	seen := map[name]bool{}
	for queue := slices.Clone(declarations); len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if seen[next] {
			continue
		}
		seen[next] = true
		if g.tests[next] {
			tests = append(tests, next)
		}
		for _, m := range g.users[next] {
			// Other files cannot see a test's helper, so there its name is that of a method or a variable.
			if m.inTest || !g.testOnly[next] {
				queue = append(queue, m.by)
			}
		}
	}
	return tests
}
