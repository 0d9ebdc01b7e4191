package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// mutant is one change of the source. Its index in the list of all selects it at run time.
type mutant struct {
	// name has no line number, so that it survives most edits.
	name string
	at   token.Position
}

// edit replaces the bytes from one position up to another.
type edit struct {
	from, to token.Pos
	text     string
	// order puts the end of an outer expression after that of an inner one.
	order int
}

// planter rewrites files so that each contains all of its mutants.
type planter struct {
	files   *token.FileSet
	mutants []mutant

	file, function string
	source         string
	edits          []edit
}

var (
	// durableCall matches the functions that store something and return only an error.
	durableCall = regexp.MustCompile(`^(sync|syncDir|syncTopicDir|writeBack\w+|writeFile)$|` +
		`\.(sync|syncFiles?|syncMarkers|syncTo|Sync|SyncData|SyncWait|[fF]lush|Rename|commit|commitChange|save|saveProcess|storeEpoch|raiseLayout)$`)
	// plumbing matches the statements whose removal only hangs, leaks or changes a log line.
	plumbing = regexp.MustCompile(`\.R?(Unl|L)ock\(\)$|\.(Close|release|Wait)\(\)$|\.(Info|Warn|Error|Debug)\(|^fields = |^_ = `)
	// boundary maps each comparison to the one that differs for equal operands.
	boundary = map[token.Token]token.Token{token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR}
)

// plant returns a file's source with the mutants of the named functions, or of all if there are no names.
func (p *planter) plant(name, source string, functions []string) (pkg, mutated string, _ error) {
	file, err := parser.ParseFile(p.files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return "", "", err
	}
	p.file, p.source, p.edits = name, source, nil
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && (len(functions) == 0 || slices.Contains(functions, f.Name.Name)) {
			p.function = f.Name.Name
			ast.Inspect(f.Body, p.visit)
		}
	}
	slices.SortFunc(p.edits, func(a, b edit) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.order, b.order)) })
	var out strings.Builder
	done := 0
	for _, e := range p.edits {
		out.WriteString(source[done:p.offset(e.from)] + e.text)
		done = p.offset(e.to)
	}
	return file.Name.Name, out.String() + source[done:], nil
}

func (p *planter) offset(pos token.Pos) int { return p.files.Position(pos).Offset }

func (p *planter) text(n ast.Node) string {
	return strings.Join(strings.Fields(p.source[p.offset(n.Pos()):p.offset(n.End())]), " ")
}

// wrap adds a mutant that surrounds a node. before has a %d for the mutant's number.
func (p *planter) wrap(n ast.Node, change, before, after string) {
	text, id := p.text(n), len(p.mutants)
	base := fmt.Sprintf("%s %s: %.70s => %s", p.file, p.function, text, change)
	name := base
	for i := 2; slices.ContainsFunc(p.mutants, func(m mutant) bool { return m.name == name }); i++ {
		name = fmt.Sprintf("%s (%d)", base, i)
	}
	p.mutants = append(p.mutants, mutant{name, p.files.Position(n.Pos())})
	p.edits = append(p.edits, edit{n.Pos(), n.Pos(), fmt.Sprintf(before, id), id + 1}, edit{n.End(), n.End(), after, -id - 1})
}

func (p *planter) replace(e ast.Expr, with string) {
	p.wrap(e, with, "mutantValue(%d, ", ", "+with+")")
}

func isLogical(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && (binary.Op == token.LAND || binary.Op == token.LOR)
}

// condition forces a branch to be skipped, and to be taken unless it only passes on an error.
func (p *planter) condition(e ast.Expr) {
	if p.replace(e, "false"); p.text(e) != "err != nil" && !isLogical(e) {
		p.replace(e, "true")
	}
}

func (p *planter) statements(list []ast.Stmt) {
	for _, s := range list {
		assignment, assigns := s.(*ast.AssignStmt)
		_, calls := s.(*ast.ExprStmt)
		if (calls || assigns && assignment.Tok != token.DEFINE) && !plumbing.MatchString(p.text(s)) {
			p.wrap(s, "removed", "if mutantValue(%d, true, false) { ", " }")
		}
	}
}

func (p *planter) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		p.condition(n.Cond)
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			if list := clause.(*ast.CaseClause).List; n.Tag == nil && len(list) == 1 {
				p.condition(list[0])
			}
		}
	case *ast.BlockStmt:
		p.statements(n.List)
	case *ast.CaseClause:
		p.statements(n.Body)
	case *ast.BinaryExpr:
		p.binary(n)
	case *ast.CallExpr:
		p.call(n)
	}
	return true
}

// binary drops each operand of && and ||, and moves the boundary of a comparison.
func (p *planter) binary(n *ast.BinaryExpr) {
	if isLogical(n) {
		for _, operand := range []ast.Expr{n.X, n.Y} {
			if inner, ok := operand.(*ast.BinaryExpr); !ok || inner.Op != n.Op {
				p.replace(operand, fmt.Sprint(n.Op == token.LAND))
			}
		}
	} else if other, ok := boundary[n.Op]; ok {
		p.wrap(n, other.String(), "mutantCompare(%d, ", ")")
		p.edits = append(p.edits, edit{n.OpPos, n.OpPos + token.Pos(len(n.Op.String())), fmt.Sprintf(", %q, ", n.Op), 0})
	}
}

// call skips a call that stores something, reduces min and max to one argument, flips a boolean
// argument, and lowers the durability of a commit.
func (p *planter) call(n *ast.CallExpr) {
	name := p.text(n.Fun)
	if durableCall.MatchString(name) {
		p.wrap(n, "nil", "mutantCall(%d, func() error { return ", " })")
	}
	for _, argument := range n.Args {
		if name == "min" || name == "max" {
			p.replace(n, p.text(argument))
		} else if other, ok := map[string]string{"true": "false", "false": "true", "durable": "buffered", "acknowledged": "buffered"}[p.text(argument)]; ok {
			p.replace(argument, other)
		}
	}
}

// support is added to the package. With MUTANT_TRACE, it appends to that file the numbers of the
// mutants that would have made a difference.
const support = `package %s

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync"
)

var (
	mutantID, mutantUnset = strconv.Atoi(os.Getenv("MUTANT"))
	mutantTrace, _        = os.OpenFile(os.Getenv("MUTANT_TRACE"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	mutantTraced          sync.Map
)

func mutantValue[T comparable](id int, original, mutated T) T {
	if mutantTrace != nil && original != mutated {
		if _, traced := mutantTraced.LoadOrStore(id, nil); !traced {
			fmt.Fprintln(mutantTrace, id)
		}
	}
	if mutantUnset == nil && id == mutantID {
		return mutated
	}
	return original
}

func mutantCompare[T cmp.Ordered](id int, a T, operator string, b T) bool {
	if a != b {
		return (a < b) == (operator[0] == '<')
	}
	return mutantValue(id, len(operator) == 2, len(operator) == 1)
}

func mutantCall(id int, call func() error) error {
	if mutantValue(id, false, true) {
		return nil
	}
	return call()
}
`
