package codec

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withoutGoldenFile has the reason for each encoder and decoder that golden_test.go does not call.
var withoutGoldenFile = map[string]string{
	"RenameTopic":      "only Iggy 0.9 gets it, for the files of deleted topics",
	"PurgeTopic":       "only Iggy 0.9 gets it, for the files of deleted topics",
	"DeletePartitions": "only Iggy 0.9 gets it, for the files of deleted topics",
	"ProbeVersion":     "it is meant to be refused",
	"Send":             "sendMessages calls it",
	"DecodePolled":     "decodeMessages calls it",
}

func parseFile(t *testing.T, name string) *ast.File {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	return file
}

// encodesOrDecodes reports whether a function makes a request, or reads a response.
func encodesOrDecodes(f *ast.FuncDecl) bool {
	if !f.Name.IsExported() || f.Type.Results == nil {
		return false
	}
	return strings.HasPrefix(f.Name.Name, "Decode") || types.ExprString(f.Type.Results.List[0].Type) == "Request"
}

func TestEveryEncoderAndDecoderHasAGoldenFile(t *testing.T) {
	used := map[string]bool{}
	for node := range ast.Preorder(parseFile(t, "golden_test.go")) {
		if name, ok := node.(*ast.Ident); ok {
			used[name.Name] = true
		}
	}
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	exempt := 0
	for _, file := range files {
		for _, declaration := range parseFile(t, file).Decls {
			f, ok := declaration.(*ast.FuncDecl)
			switch {
			case !ok || strings.HasSuffix(file, "_test.go") || !encodesOrDecodes(f) || used[f.Name.Name]:
			case strings.HasSuffix(f.Name.Name, "08"): // the crate has only the protocol of Iggy 0.10
			case withoutGoldenFile[f.Name.Name] != "":
				exempt++
			default:
				t.Errorf("%s in %s has no golden file; see testdata/golden/README.md", f.Name.Name, file)
			}
		}
	}
	require.Len(t, withoutGoldenFile, exempt, "an exception is no longer needed")
}
