package compat_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file pins the calls between gateways, by reading the source. gob matches fields by name
// and ignores those that one side lacks, so a renamed field would silently arrive as zero.

var recordSource = flag.String("source", "../../..", "the `directory` with the source of the gateway to record")

const (
	// callsFile has a line for each field of each call, each constant of a field's type, and each
	// error that gateways recognize by its text.
	callsFile = "calls.txt"

	module      = "github.com/iggykafka/gateway"
	peerPackage = module + "/internal/scaleout/peer"
)

// errorPackages declare the errors that a call can return.
var errorPackages = []string{peerPackage, module + "/core/backend", module + "/core/backend/iggy/internal/control/protocol"}

func recordCalls(t *testing.T, _ program, dir string) {
	writeLines(t, filepath.Join(dir, callsFile), describeCalls(t, *recordSource))
}

// unreadFields were sent by a release, but none of its gateways reads them from another.
var unreadFields = []string{
	"backend.CreateTopic response.Config.DefaultRetention: bool", // only the embedded store used it
	"control.Renew request.Grace: int64",
	"control.Renew request.JournalVersion: int",
}

func TestCallsBetweenGateways(t *testing.T) {
	t.Parallel()
	calls := append(describeCalls(t, "../../.."), unreadFields...)
	eachRecording(t, "peers", func(t *testing.T, dir string) {
		require.Empty(t, missing(readLines(t, dir, callsFile), calls), "gateways of the release rely on these")
	})
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

func listPackages(t *testing.T, source string) map[string]listedPackage {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Imports", module)
	cmd.Dir, cmd.Env, cmd.Stderr = source, append(os.Environ(), "CGO_ENABLED=0"), t.Output() // as in "make test", for the build cache
	output, err := cmd.Output()
	require.NoError(t, err)
	packages := map[string]listedPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listedPackage
		require.NoError(t, decoder.Decode(&p))
		packages[p.ImportPath] = p
	}
	return packages
}

func describeCalls(t *testing.T, source string) []string {
	packages, positions, s := listPackages(t, source), token.NewFileSet(), schema{}
	config := types.Config{Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(packages[path].Export)
	})}
	// A package that is only mentioned by another shows none of its constants until it is imported.
	for path := range packages {
		if strings.HasPrefix(path, module) {
			_, err := config.Importer.Import(path)
			require.NoError(t, err)
		}
	}
	for path, p := range packages {
		hasErrors := slices.Contains(errorPackages, path)
		if !hasErrors && !slices.Contains(p.Imports, peerPackage) {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, 0)
			require.NoError(t, err)
			files = append(files, file)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		checked, err := config.Check(path, positions, files, info)
		require.NoError(t, err)
		s.addCalls(info)
		if hasErrors {
			s.addErrors(info)
		}
		if path == peerPackage {
			s.addType("reply", checked.Scope().Lookup("reply").Type(), nil)
		}
	}
	return slices.Sorted(maps.Keys(s))
}

// schema is a set of lines for callsFile.
type schema map[string]bool

func (s schema) add(format string, args ...any) { s[fmt.Sprintf(format, args...)] = true }

// addCalls finds the constants of type peer.Method, and the methods that package routed constructs.
func (s schema) addCalls(info *types.Info) {
	add := func(name string, method *types.Named) {
		s.addType(name+" request", method.TypeArgs().At(0), nil)
		s.addType(name+" response", method.TypeArgs().At(1), nil)
	}
	for expression, value := range info.Types {
		if named, ok := value.Type.(*types.Named); ok && value.Value != nil && strings.HasPrefix(named.String(), peerPackage+".Method[") {
			add(constant.StringVal(value.Value), named)
		}
		if call, ok := expression.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "newMethod" {
			add("backend."+constant.StringVal(info.Types[call.Args[0]].Value), value.Type.(*types.Pointer).Elem().(*types.Named))
		}
	}
}

func (s schema) addErrors(info *types.Info) {
	for _, initializer := range info.InitOrder {
		if call, ok := initializer.Rhs.(*ast.CallExpr); ok && strings.HasPrefix(initializer.Lhs[0].Name(), "Err") {
			s.add("error %s", info.Types[call.Args[0]].Value.ExactString())
		}
	}
}

// addType describes what gob sends for a type. outer has the types that contain it.
func (s schema) addType(path string, t types.Type, outer []types.Type) {
	if slices.Contains(outer, t) {
		return
	}
	outer = append(outer, t)
	if named, ok := types.Unalias(t).(*types.Named); ok {
		for _, method := range []string{"GobEncode", "MarshalBinary"} {
			if found, _, _ := types.LookupFieldOrMethod(named, true, nil, method); found != nil {
				s.add("%s: %s of %s", path, method, named.Obj().Name())
				return
			}
		}
		s.addConstants(named)
	}
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		s.addType(path, t.Elem(), outer)
	case *types.Slice:
		s.addType(path+"[]", t.Elem(), outer)
	case *types.Array:
		s.addType(fmt.Sprintf("%s[%d]", path, t.Len()), t.Elem(), outer)
	case *types.Map:
		s.addType(path+"[key]", t.Key(), outer)
		s.addType(path+"[value]", t.Elem(), outer)
	case *types.Struct:
		s.add("%s: struct", path)
		for field := range t.Fields() {
			if field.Exported() {
				s.addType(path+"."+field.Name(), field.Type(), outer)
			}
		}
	case *types.Basic:
		s.add("%s: %s", path, types.Typ[t.Kind()])
	}
}

func (s schema) addConstants(t *types.Named) {
	if p := t.Obj().Pkg(); p != nil && strings.HasPrefix(p.Path(), module) {
		for _, name := range p.Scope().Names() {
			if c, ok := p.Scope().Lookup(name).(*types.Const); ok && types.Identical(c.Type(), t) {
				s.add("constant %s.%s = %s", t.Obj().Name(), name, c.Val().ExactString())
			}
		}
	}
}
