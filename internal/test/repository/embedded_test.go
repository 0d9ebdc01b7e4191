package repository

import (
	"go/ast"
	"go/parser"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests keep the inner boundaries of the embedded store.

const (
	storeDir = "core/backend/embedded"
	pebble   = "github.com/cockroachdb/pebble/v2"
)

// storeFiles returns the store's Go files, without tests and their support.
func storeFiles(t *testing.T) []string {
	files := slices.DeleteFunc(goFiles(t), func(file string) bool {
		return !within(file, storeDir) || strings.HasSuffix(file, "_test.go") || strings.HasSuffix(path.Dir(file), "test")
	})
	require.NotEmpty(t, files)
	return files
}

// storeLayer returns the directory below the store's internal/ that a path is in, or "".
func storeLayer(name string) string {
	_, below, _ := strings.Cut(name, storeDir+"/internal/")
	layer, _, _ := strings.Cut(below, "/")
	return layer
}

func TestStoreImportsFollowTheOrderInItsDoc(t *testing.T) {
	_, structure, _ := strings.Cut(Read(t, storeDir+"/doc.go"), "# Structure")
	layers := []string{""}
	for _, row := range regexp.MustCompile(`(?m)^//\t(\w+)`).FindAllStringSubmatch(structure, -1) {
		layers = append(layers, row[1])
	}
	for _, file := range storeFiles(t) {
		own := slices.Index(layers, storeLayer(file))
		require.NotEqual(t, -1, own, "the store's doc.go does not list the package of %s", file)
		for _, imported := range importsOf(t, file) {
			if within(imported, modulePath+"/"+storeDir) && slices.Index(layers, storeLayer(imported)) < own {
				t.Errorf("%s imports %s, which the store's doc.go lists above it", file, imported)
			}
		}
	}
}

func TestStoreHasOneWayToPebbleAndToItsFiles(t *testing.T) {
	// config.go and module.go choose the file system, kv and view.go wrap it, and config.go reads the boot ID.
	nearFiles := []string{"config.go", "module.go", "internal/volume", "internal/osfs", "internal/kv", "internal/wal/view.go"}
	for _, file := range storeFiles(t) {
		for _, imported := range importsOf(t, file) {
			switch {
			case imported == "os", imported == pebble+"/vfs", storeLayer(imported) == "osfs":
				if !slices.ContainsFunc(nearFiles, func(near string) bool { return within(file, storeDir+"/"+near) }) {
					t.Errorf("%s imports %s: files are opened and synced through volume.FS", file, imported)
				}
			case within(imported, pebble), path.Base(imported) == "pebblefile":
				if storeLayer(file) != "kv" {
					t.Errorf("%s imports %s: only package kv knows Pebble", file, imported)
				}
			}
		}
	}
}

// storeFunctions calls visit for each function, with the names of its receiver and of that one's type, if any.
func storeFunctions(t *testing.T, visit func(file, receiver, owner string, f *ast.FuncDecl)) {
	for _, file := range storeFiles(t) {
		for _, decl := range parse(t, file, parser.SkipObjectResolution).Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			var receiver, owner string
			if f.Recv != nil {
				owner = path.Base(path.Dir(file)) + "." + strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
				for _, name := range f.Recv.List[0].Names {
					receiver = name.Name
				}
			}
			visit(file, receiver, owner, f)
		}
	}
}

// The locks are not exported, so only their own package could take them.
func TestOneTypeInThreeFilesTakesAPartitionsLocks(t *testing.T) {
	files := map[string]bool{}
	storeFunctions(t, func(file, receiver, owner string, f *ast.FuncDecl) {
		if storeLayer(file) != "partition" {
			return
		}
		for node := range ast.Preorder(f) {
			field, ok := node.(*ast.SelectorExpr)
			if !ok || field.Sel.Name != "w" && field.Sel.Name != "mu" {
				continue
			}
			if types.ExprString(field.X) != receiver {
				t.Errorf("%s: %s uses %s, which is not its receiver's lock", file, f.Name, types.ExprString(field))
			} else if owner == "partition.Log" {
				files[file] = true
			}
		}
	})
	require.NotEmpty(t, files)
	require.LessOrEqual(t, len(files), 3, "files that take a partition's locks: %v", files)
}
