package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// jsonNode is a JSON value that keeps the order of an object's members, and repeated ones.
// The zero value is null.
type jsonNode struct {
	token    json.Token // the value, or the delimiter that opens it
	keys     []string   // of an object
	children []jsonNode // of an object or array
	offset   int64      // in the text, after the token
}

const (
	jsonObject = json.Delim('{')
	jsonArray  = json.Delim('[')
)

func parseJSON(text []byte) (jsonNode, error) {
	// This also bounds the nesting.
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return jsonNode{}, fmt.Errorf("not JSON: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return readNode(d)
}

func readNode(d *json.Decoder) (n jsonNode, err error) {
	n.token, err = d.Token()
	n.offset = d.InputOffset()
	if n.token != jsonObject && n.token != jsonArray {
		return n, err
	}
	for err == nil && d.More() {
		var key, child jsonNode
		if n.token == jsonObject {
			key, err = readNode(d)
			n.keys = append(n.keys, key.text())
		}
		if err == nil {
			child, err = readNode(d)
			n.children = append(n.children, child)
		}
	}
	_, closeErr := d.Token()
	return n, errors.Join(err, closeErr)
}

// withoutRepeats keeps only the last member for each key, in all objects, as JSON libraries do.
func (n jsonNode) withoutRepeats() jsonNode {
	out, last := jsonNode{token: n.token, offset: n.offset}, n.byKey()
	for i, child := range n.children {
		if n.token == jsonObject {
			if last[n.keys[i]].offset != child.offset {
				continue
			}
			out.keys = append(out.keys, n.keys[i])
		}
		out.children = append(out.children, child.withoutRepeats())
	}
	return out
}

func (n jsonNode) lookup(key string) (jsonNode, bool) {
	if i := slices.Index(n.keys, key); i >= 0 {
		return n.children[i], true
	}
	return jsonNode{}, false
}

// get returns null for a missing member.
func (n jsonNode) get(key string) jsonNode {
	member, _ := n.lookup(key)
	return member
}

// text returns "" unless the value is a string.
func (n jsonNode) text() string {
	text, _ := n.token.(string)
	return text
}

func (n jsonNode) texts() (all []string) {
	for _, child := range n.children {
		all = append(all, child.text())
	}
	return all
}

// String describes the value for an error.
func (n jsonNode) String() string {
	switch token := n.token.(type) {
	case nil:
		return "null"
	case string:
		return fmt.Sprintf("%.40q", token)
	case json.Delim:
		return map[json.Delim]string{jsonObject: "an object", jsonArray: "an array"}[token]
	}
	return fmt.Sprintf("%.40s", fmt.Sprint(n.token))
}
