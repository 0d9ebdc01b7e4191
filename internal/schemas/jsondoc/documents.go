package jsondoc

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// The memory of the parts of a schema in bytes, apart from their text.
const (
	objectBytes    = 300
	memberBytes    = 64
	subschemaBytes = 1100
)

// Documents loads the documents of one schema, and refuses them before they are compiled if that would
// take too much memory. It gives all copies of the schema the same documents, even if their files change.
type Documents struct {
	next  jsonschema.URLLoader
	limit int

	mu    sync.Mutex
	byURL map[string]any
	size  footprint
}

// footprint is an estimate of a schema's memory in bytes.
type footprint struct {
	shared    int // by all copies
	perCopy   int
	compiling int // in addition, until a copy is ready
}

// NewDocuments returns a loader for a schema that may take limit bytes to compile.
func NewDocuments(next jsonschema.URLLoader, limit int) *Documents {
	return &Documents{next: next, limit: limit, byURL: map[string]any{}}
}

// Load implements jsonschema.URLLoader.
func (d *Documents) Load(location string) (any, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if doc, ok := d.byURL[location]; ok {
		return doc, nil
	}
	doc, err := d.next.Load(location)
	if err != nil {
		return nil, err
	}
	d.size.add(doc, len(location))
	if err := d.checkSize(); err != nil {
		return nil, err
	}
	normalizeIDs(doc, location)
	d.byURL[location] = doc
	return doc, nil
}

// charge adds memory that the documents do not show, and returns the sum so far.
func (d *Documents) charge(more footprint) (footprint, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.size.shared += more.shared
	d.size.perCopy += more.perCopy
	return d.size, d.checkSize()
}

// checkSize fails if the schema has passed its limit.
func (d *Documents) checkSize() error {
	if d.size.shared+d.size.perCopy+d.size.compiling > d.limit {
		return fmt.Errorf("the schema would take more than %d MiB to compile; shorten its longest names, or use fewer subschemas and patterns", d.limit>>20)
	}
	return nil
}

// add counts a value whose location has path bytes. The library keeps the location of each subschema
// in several forms, so a name counts again for everything inside it.
func (f *footprint) add(value any, path int) {
	f.shared += memberBytes
	f.compiling += path
	switch value := value.(type) {
	case string:
		f.shared += len(value)
		f.perCopy += 16 // as in the list of required properties
	case json.Number:
		digits, _ := strconv.ParseInt(exponentOf(value), 10, 24) // the nearest value will do
		f.shared += len(value)
		f.perCopy += memberBytes + len(value) + int(digits)
	case bool:
		f.perCopy += subschemaBytes + 2*path
	case []any:
		for _, item := range value {
			f.add(item, path+len("/9999"))
		}
	case map[string]any:
		for _, keyword := range []string{"$id", "id"} { // the IDs inside it may be relative to this one
			id, _ := value[keyword].(string)
			path += len(url.PathEscape(id))
		}
		f.shared += objectBytes
		f.perCopy += subschemaBytes + 2*path
		for name, member := range value {
			f.shared += len(name)
			f.add(member, path+1+len(url.PathEscape(name)))
		}
	}
}
