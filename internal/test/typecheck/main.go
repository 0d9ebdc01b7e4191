// Command typecheck checks the types of packages and their tests for another platform, and of all that they
// import from the current module.
//
//	typecheck darwin arm64 ./...
//
// go vet would first compile the standard library and every dependency for that platform, which
// takes minutes. This command reads only their declarations.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 4 {
		log.Fatal("usage: typecheck GOOS GOARCH PACKAGE...")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]...); err != nil {
		log.Fatal(err)
	}
}

// listed is a package as go list describes it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          struct{ Main bool }
}

func run(goos, goarch string, patterns ...string) error {
	args := append([]string{"list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,Module"}, patterns...)
	list := exec.Command("go", args...) // #nosec G204 G702 -- the Makefile's packages
	list.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	c := checker{files: token.NewFileSet(), sizes: types.SizesFor("gc", goarch), checked: map[string]*types.Package{"unsafe": types.Unsafe}}
	// A package is listed after its dependencies.
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p listed
		if err := packages.Decode(&p); err != nil {
			return err
		}
		generated := strings.HasSuffix(p.ImportPath, ".test")
		if !generated && p.ImportPath != "unsafe" {
			c.check(p)
		}
	}
	return errors.Join(c.errs...)
}

type checker struct {
	files   *token.FileSet
	sizes   types.Sizes
	checked map[string]*types.Package
	errs    []error
}

func (c *checker) report(err error) { c.errs = append(c.errs, err) }

func (c *checker) check(p listed) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(c.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			c.report(err)
			continue
		}
		files = append(files, file)
	}
	config := types.Config{
		IgnoreFuncBodies: !p.Module.Main, Sizes: c.sizes, Error: c.report,
		Importer: importer(func(path string) *types.Package { return c.checked[cmp.Or(p.ImportMap[path], path)] }),
	}
	c.checked[p.ImportPath], _ = config.Check(p.ImportPath, c.files, files, nil) // report has every error
}

type importer func(path string) *types.Package

func (i importer) Import(path string) (*types.Package, error) { return i(path), nil }
