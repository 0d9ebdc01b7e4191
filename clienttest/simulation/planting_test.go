//go:build synctests

package simulation

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file compiles all mutants into one binary, because a build for each would take longer than its seeds.
// The function that a mutant changes begins with a switch to a changed copy of its body.

// mutantVariable is the environment variable that names the active mutant.
const mutantVariable = "SIMULATION_MUTANT"

// switchFile follows the package clause in a file that each mutated package gets.
const switchFile = `
import "os"
var plantedMutant = os.Getenv("` + mutantVariable + `")
func plantedValue[T any](mutant string, right, wrong T) T { if plantedMutant == mutant { return wrong }; return right }
`

// planting is a mutant's switch, and the bytes of a file that it replaces.
type planting struct {
	path, source, packageName string
	offset, end               int
	code                      string
}

// plant fails unless the mutant's text is in its file once, and is inside a function or declares a constant.
func (m mutant) plant(t *testing.T) planting {
	path, err := filepath.Abs(filepath.Join("..", "..", m.file))
	require.NoError(t, err)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	source, files := string(text), token.NewFileSet()
	require.Equal(t, 1, strings.Count(source, m.old), "%s must contain %q once; adapt the mutant", m.file, m.old)
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	offset := func(p token.Pos) int { return files.Position(p).Offset }
	if constant, old, _ := strings.Cut(m.old, " = "); strings.HasPrefix(constant, "const ") {
		at, changed := strings.Index(source, m.old), strings.TrimPrefix(m.new, constant+" = ")
		return planting{path, source, file.Name.Name, at, at + len(m.old), fmt.Sprintf("var%s = plantedValue(%q, %s, %s)", strings.TrimPrefix(constant, "const"), m.name, old, changed)}
	}
	for _, declaration := range file.Decls {
		f, is := declaration.(*ast.FuncDecl)
		if !is || f.Body == nil || !strings.Contains(source[offset(f.Pos()):offset(f.End())], m.old) {
			continue
		}
		// The old text may begin in the signature, but must not change it.
		changed := strings.Replace(source[offset(f.Pos()):offset(f.End())], m.old, m.new, 1)
		body, found := strings.CutPrefix(changed, source[offset(f.Pos()):offset(f.Body.Pos())])
		require.True(t, found, "the mutant changes a signature")
		call := "func() " + body + "(); return"
		if results := f.Type.Results; results != nil {
			call = "return func() " + source[offset(results.Pos()):offset(results.End())] + body + "()"
		}
		at := offset(f.Body.Pos()) + len("{")
		return planting{path, source, file.Name.Name, at, at, fmt.Sprintf("if plantedMutant == %q { %s };", m.name, call)}
	}
	require.FailNow(t, "the mutant must change only the body of a function, or a constant")
	return planting{}
}

// buildWithMutants compiles the simulator with all mutants. It takes its build tags from GOFLAGS.
func buildWithMutants(t *testing.T) (binary string) {
	var plantings []planting
	for _, m := range mutants {
		plantings = append(plantings, m.plant(t))
	}
	slices.SortFunc(plantings, func(a, b planting) int { return b.offset - a.offset }) // so that none moves another
	texts := map[string]string{}
	for _, p := range plantings {
		text, changed := texts[p.path]
		if !changed {
			text = p.source
		}
		texts[p.path] = text[:p.offset] + p.code + text[p.end:]
		texts[filepath.Join(filepath.Dir(p.path), "plantedmutant.go")] = "package " + p.packageName + switchFile
	}
	dir, replacements := t.TempDir(), map[string]string{}
	for i, path := range slices.Sorted(maps.Keys(texts)) {
		replacements[path] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		require.NoError(t, os.WriteFile(replacements[path], []byte(texts[path]), 0o600))
	}
	encoded, err := json.Marshal(struct{ Replace map[string]string }{replacements})
	require.NoError(t, err)
	binary, overlay := filepath.Join(dir, "simulator"), filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, encoded, 0o600))
	output, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, ".").CombinedOutput()
	require.NoError(t, err, "%s", output)
	return binary
}
