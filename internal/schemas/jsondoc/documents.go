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
	// objectBytes is for a parsed JSON object, memberBytes for any JSON value, and subschemaBytes for a compiled
	// subschema.
	objectBytes    = 300
	memberBytes    = 64
	subschemaBytes = 1100
)

// Documents loads the JSON documents that make up one schema: its root, and those that it refers to. It estimates their
// memory, and refuses them before they are compiled if that would take too much. It also keeps them, so that all
// instances of the schema are compiled from the same documents, even if their files change.
type Documents struct {
	next  jsonschema.URLLoader
	limit int

	mu    sync.Mutex
	byURL map[string]any
	size  footprint
}

// footprint is an estimate of a schema's memory in bytes.
type footprint struct {
	shared    int // needed once, for all instances
	perCopy   int // needed for each instance
	compiling int // needed in addition, while an instance is being compiled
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

// charge adds memory that cannot be estimated from the documents alone, such as that of compiled patterns. It returns
// the new total, and an error if that exceeds the limit.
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

// add adds the memory of a JSON value and of all that it contains. path is the length of the value's location, such as
// that of "file#/properties/name". The library keeps the location of each subschema in several forms, so a long name
// costs memory again for every subschema inside it.
func (f *footprint) add(value any, path int) {
	f.shared += memberBytes
	f.compiling += path
	switch value := value.(type) {
	case string:
		f.shared += len(value)
		f.perCopy += 16 // as in the list of required properties
	case json.Number:
		// The library expands a number, so 1e900 takes 900 digits. On overflow, ParseInt returns its largest value.
		digits, _ := strconv.ParseInt(exponentOf(value), 10, 24)
		f.shared += len(value)
		f.perCopy += memberBytes + len(value) + int(digits)
	case bool: // true and false can be schemas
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
