// Package planter compiles many mutants into one binary, through an overlay that leaves the source as it is.
// The environment variable [active.Variable] then selects one of them.
//
// A mutant is either a [Patch], which somebody has written and named, or one of the small changes of
// [Planter.Generate]. Neither is identified by a file or a line, so both outlast a move of their function.
package planter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/test/mutate/active"
)

// Mutant is a planted change.
type Mutant struct {
	// Name is that of a Patch, or else "package.Type.function: text => change".
	Name  string
	Named bool // it is a Patch
	// Function is "package.Type.function" or "package.function".
	Function string
	// Source is the code around the change: the function of a generated mutant, or the patched text of a Patch. A saved
	// verdict on the mutant is reused only while this stays the same.
	Source string
	At     token.Position
}

// Planter collects the mutants of a directory tree.
type Planter struct {
	Mutants []Mutant

	positions *token.FileSet
	files     []*file
	taken     map[string]bool // the names of Mutants
}

// file is a source file with the edits that plant its mutants.
type file struct {
	path, text string
	syntax     *ast.File // nil until it is needed
	edits      []edit
}

// edit replaces the bytes from one position up to another.
type edit struct {
	from, to token.Pos
	text     string
	// order sorts the edits at one position. A generated mutant wraps an expression with two insertions, which have the
	// orders n and -n. So if two wrapped expressions begin or end together, their wrappers nest.
	order int
}

// New reads the Go files in and below root that are not tests.
func New(root string) (*Planter, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	p := &Planter{positions: token.NewFileSet(), taken: map[string]bool{}}
	tree := os.DirFS(root)
	return p, fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && (name[0] == '.' || name == "node_modules") {
			return fs.SkipDir
		}
		if entry.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		p.files = append(p.files, &file{path: filepath.Join(root, path), text: string(text)})
		return err
	})
}

func (p *Planter) parse(f *file) (err error) {
	if f.syntax == nil {
		f.syntax, err = parser.ParseFile(p.positions, f.path, f.text, parser.SkipObjectResolution)
	}
	return err
}

// add records a mutant, and returns its ID. The planted code tests at run time whether that ID is the selected one, and
// otherwise behaves as the original does.
func (p *Planter) add(m Mutant) active.ID {
	p.taken[m.Name] = true
	p.Mutants = append(p.Mutants, m)
	return active.IDOf(m.Name)
}

// Names reports whether a name stands for a [Mutant.Function]. It may leave out the package, or the
// package and the type. Case does not matter, because a function is often exported when it moves.
func Names(name, function string) bool {
	return strings.HasSuffix(strings.ToLower("."+function), strings.ToLower("."+name))
}

// nameOf returns a function's full name.
func (f *file) nameOf(function *ast.FuncDecl) string {
	name := function.Name.Name
	if function.Recv != nil {
		receiver, _, _ := strings.Cut(f.source(function.Recv.List[0].Type), "[")
		name = strings.TrimPrefix(receiver, "*") + "." + name
	}
	return f.syntax.Name.Name + "." + name
}

func (f *file) source(n ast.Node) string { return f.between(n.Pos(), n.End()) }

func (f *file) between(from, to token.Pos) string {
	return f.text[from-f.syntax.FileStart : to-f.syntax.FileStart]
}

// planted returns the text with all edits. They know the package active as _active.
func (f *file) planted() string {
	slices.SortStableFunc(f.edits, func(a, b edit) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.order, b.order))
	})
	var out strings.Builder
	done := f.syntax.Name.End()
	fmt.Fprintf(&out, "%s; import _active %q", f.between(f.syntax.FileStart, done), reflect.TypeFor[active.ID]().PkgPath())
	for _, e := range f.edits {
		out.WriteString(f.between(done, e.from) + e.text)
		done = e.to
	}
	return out.String() + f.between(done, f.syntax.FileEnd)
}

// Build compiles a package's tests with all mutants. It takes its build tags from GOFLAGS.
func (p *Planter) Build(ctx context.Context, pkg, binary string) error {
	dir, err := os.MkdirTemp("", "overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := p.writeOverlay(dir)
	if err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, pkg) // #nosec G204 -- its own files
	build.Env = append(os.Environ(), "GOGC=400")
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s with its mutants: %w\n%s", pkg, err, output)
	}
	return nil
}

func (p *Planter) writeOverlay(dir string) (path string, _ error) {
	replace := map[string]string{}
	for i, f := range p.files {
		if len(f.edits) == 0 {
			continue
		}
		replace[f.path] = filepath.Join(dir, fmt.Sprint(i, "-", filepath.Base(f.path)))
		if err := os.WriteFile(replace[f.path], []byte(f.planted()), 0o600); err != nil {
			return "", err
		}
	}
	encoded, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, encoded, 0o600)
}
