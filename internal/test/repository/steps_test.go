package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// exemptFile lists the packages with packed statements that are older than the rule. The list only shrinks.
const exemptFile = "internal/test/repository/testdata/packed-packages.txt"

const (
	changeInHeader  = "change the field on a line of its own, before the if or switch"
	unrelatedValues = "assign three or more unrelated values on lines of their own"
)

// A change of state is easy to miss in the header of an if or a switch, and so is which value goes where in a long assignment.
func TestOneStepOnALine(t *testing.T) {
	found := map[string][]packed{}
	for _, file := range goFiles(t) {
		folder := path.Dir(file)
		found[folder] = append(found[folder], packedIn(t, file, Read(t, file))...)
	}
	for folder := range strings.FieldsSeq(Read(t, exemptFile)) {
		if len(found[folder]) == 0 {
			t.Errorf("%s follows the rule now, so remove it from %s", folder, exemptFile)
		}
		delete(found, folder)
	}
	for _, statements := range found {
		for _, p := range statements {
			t.Errorf("%s: %s", p.at, p.advice)
		}
	}
}

func TestWhatCountsAsPacked(t *testing.T) {
	for statement, want := range map[string]string{
		"if l.failed = true; ok {}":            changeInHeader,
		"if l.size += n; ok {}":                changeInHeader,
		"if a {} else if l.count++; ok {}":     changeInHeader,
		"if l.file, err = open(); ok {}":       changeInHeader,
		"if l.seen[key] = true; ok {}":         changeInHeader,
		"if *l.next = 1; ok {}":                changeInHeader,
		"switch l.size += n; {}":               changeInHeader,
		"switch l.last = v; v.(type) {}":       changeInHeader,
		"switch err = l.sync(); {}":            "",
		"if err = l.sync(); ok {}":             "",
		"if seen[l.key] = true; ok {}":         "",
		"l.a, l.b, l.c = 1, nil, f()":          unrelatedValues,
		"a, b, c := p.x, p.y, q.z":             unrelatedValues,
		"var a, b, c = 1, nil, f()":            unrelatedValues,
		"switch a, b, c := 1, nil, f(); {}":    unrelatedValues,
		"l.a, l.b = 1, nil":                    "",
		"a, b, c := f()":                       "",
		"a, b, c = 0, 0, 0":                    "",
		"a, b, c := p.x, p.y, p.z":             "",
		"a, b, c := part[0], part[1], part[2]": "",
		"a, b, c = b, c, a":                    "",
	} {
		var got string
		for _, p := range packedIn(t, "p.go", "package p; func f() { "+statement+" }") {
			got += p.advice
		}
		require.Equal(t, want, got, statement)
	}
}

// packed is a statement that takes several steps on a line.
type packed struct {
	at     token.Position
	advice string
}

func packedIn(t *testing.T, file, source string) (found []packed) {
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	report := func(n ast.Node, advice string) {
		found = append(found, packed{positions.Position(n.Pos()), advice})
	}
	for n := range ast.Preorder(parsed) {
		if changesField(headerOf(n)) {
			report(n, changeInHeader)
		}
		switch n := n.(type) {
		case *ast.AssignStmt:
			if unrelated(n.Rhs) && !slices.Equal(sortedTexts(n.Lhs), sortedTexts(n.Rhs)) { // a rotation is one step
				report(n, unrelatedValues)
			}
		case *ast.ValueSpec:
			if unrelated(n.Values) {
				report(n, unrelatedValues)
			}
		}
	}
	return found
}

// headerOf returns the statement in the header of an if or a switch, or nil.
func headerOf(n ast.Node) ast.Stmt {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init
	case *ast.SwitchStmt:
		return n.Init
	case *ast.TypeSwitchStmt:
		return n.Init
	}
	return nil
}

func changesField(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(s.Lhs, isField)
	case *ast.IncDecStmt:
		return isField(s.X)
	}
	return false
}

// isField reports whether e is a field, an element of one, or what one points to.
func isField(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.SelectorExpr:
		return true
	case *ast.IndexExpr:
		return isField(e.X)
	case *ast.StarExpr:
		return isField(e.X)
	}
	return false
}

// unrelated reports whether there are three or more values that are neither the same, nor parts of the same one.
func unrelated(values []ast.Expr) bool {
	return len(values) >= 3 && slices.ContainsFunc(values, func(e ast.Expr) bool { return wholeOf(e) != wholeOf(values[0]) })
}

func wholeOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return types.ExprString(e.X)
	case *ast.IndexExpr:
		return types.ExprString(e.X)
	}
	return types.ExprString(e)
}

func sortedTexts(list []ast.Expr) (texts []string) {
	for _, e := range list {
		texts = append(texts, types.ExprString(e))
	}
	slices.Sort(texts)
	return texts
}
