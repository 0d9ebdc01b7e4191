package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Limits on one schema, including the files that it refers to.
const (
	maxFileBytes = 1 << 20
	maxFiles     = 100
)

// compile reads and compiles the schema in a file.
func compile(file string) (*jsondoc.Schema, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	// As a URL, the name may contain # and %.
	location := url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(file), "/")}
	documents := jsondoc.NewDocuments(new(loader), math.MaxInt) // the operator has chosen the files
	schema, err := jsondoc.Compile(location.String(), documents, (*jsonschema.Compiler).AssertFormat)
	if load, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
		return nil, load.Err
	}
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		if other, err := (jsonschema.FileLoader{}).ToFile(invalid.URL); err == nil {
			file = other // possibly one that the schema refers to
		}
		return nil, fmt.Errorf("%s is not a valid JSON Schema: %w", file, jsondoc.Describe(invalid.Err))
	}
	return schema, err
}

// loader reads the local files of one schema. The library has the standard metaschemas
// built in, and asks the loader for everything else.
type loader struct{ files int }

func (l *loader) Load(location string) (any, error) {
	if u, err := url.Parse(location); err != nil || u.Scheme != "file" || u.Host != "" {
		return nil, fmt.Errorf("the schema refers to %s, but only local files are loaded; a relative $ref is resolved against $id, if there is one", location)
	}
	if l.files++; l.files > maxFiles {
		return nil, fmt.Errorf("the schema consists of more than %d files", maxFiles)
	}
	file, err := jsonschema.FileLoader{}.ToFile(location)
	if err != nil {
		return nil, err
	}
	text, err := readText(file)
	if err != nil {
		return nil, err
	}
	doc, err := jsondoc.Parse(text)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		line := 1 + bytes.Count(text[:min(syntax.Offset, int64(len(text)))], []byte("\n"))
		return nil, fmt.Errorf("%s, line %d: %w", file, line, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return doc, nil
}

// readText returns a file as UTF-8. A byte order mark selects UTF-8 or UTF-16.
func readText(file string) ([]byte, error) {
	text, err := smallfile.ReadText(file, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("%s %w", file, err)
	}
	if !utf8.Valid(text) {
		return nil, fmt.Errorf("%s is not UTF-8 text; save it with that encoding", file)
	}
	return text, nil
}
