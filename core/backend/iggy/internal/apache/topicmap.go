// Package apache reads what Apache Iggy's own Kafka gateway, version 0.2, leaves behind: its topic
// map and its committed offsets. It changes neither.
package apache

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

const maxTopicMapBytes = 16 << 20

// TopicMap is the content of a TOML topic map.
type TopicMap struct {
	// DefaultStream holds the topics that have no entry.
	DefaultStream string `toml:"default_stream"`
	// Topics has the entries by Kafka name.
	Topics map[string]Target `toml:"topics"`
}

// Target is where a topic is in Iggy.
type Target struct {
	Stream string `toml:"stream"`
	Topic  string `toml:"topic"`
}

// ReadTopicMap reads a file. The error has one line for each problem.
func ReadTopicMap(path string) (TopicMap, error) {
	content, err := smallfile.Read(path, maxTopicMapBytes)
	if err != nil {
		return TopicMap{}, fmt.Errorf("%q %w", path, err)
	}
	return parseTopicMap(content)
}

func parseTopicMap(content []byte) (m TopicMap, err error) {
	text := smallfile.WithLF(smallfile.Text(content))
	if err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&m); err != nil {
		return TopicMap{}, explain(err, text)
	}
	errs := []error{checkName("default_stream", m.DefaultStream)}
	for _, name := range slices.Sorted(maps.Keys(m.Topics)) {
		errs = append(errs, checkName(table(name)+": stream", m.Topics[name].Stream), checkName(table(name)+": topic", m.Topics[name].Topic))
	}
	if err := errors.Join(errs...); err != nil {
		return TopicMap{}, err
	}
	return m, nil
}

// AddTo adds the entries. The error has one line for each that is invalid.
func (m TopicMap) AddTo(names *catalog.Names) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(m.Topics)) {
		if err := names.Add(name, driver.Topic{Stream: m.Topics[name].Stream, Name: m.Topics[name].Topic}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", table(name), err))
		}
	}
	return errors.Join(errs...)
}

func table(name string) string { return fmt.Sprintf("[topics.%q]", name) }

// checkName rejects surrounding spaces, as Apache's gateway does.
func checkName(key, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%s is missing or empty", key)
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("%s %q begins or ends with a space", key, name)
	case len(name) > catalog.MaxName:
		return fmt.Errorf("%s is longer than %d bytes", key, catalog.MaxName)
	}
	return nil
}

// explain adds line numbers to an error of the decoder.
func explain(err error, text []byte) error {
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		var errs []error
		for _, e := range unknown.Errors {
			line, _ := e.Position()
			errs = append(errs, fmt.Errorf(`line %d: unknown key %q; write default_stream, then stream and topic in each table [topics."NAME"], with the quotes`,
				line, strings.Join(e.Key(), ".")))
		}
		return errors.Join(errs...)
	}
	if malformed, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, column := malformed.Position()
		if lines := bytes.Split(text, []byte("\n")); line >= 1 && line <= len(lines) && bytes.ContainsRune(lines[line-1], '\u00a0') {
			return fmt.Errorf("line %d: invalid TOML at column %d; the line has a no-break space, so retype its spaces", line, column)
		}
		return fmt.Errorf("line %d: %w", line, err)
	}
	return err
}
