package config

import "github.com/iggykafka/gateway/internal/util/smallfile"

// Value is what a YAML file gives to one key.
type Value struct {
	Key   string // with a dot after each enclosing section
	Line  int
	Text  string
	Items []string // not nil for a list
}

// ParseValues reads a YAML file other than the configuration, by the same rules and with the same errors. The errors
// name lines, and never show a value.
func ParseValues(content []byte) (values []Value, err error) {
	settings, err := parseYAML(smallfile.Text(content), func(string) bool { return false })
	for _, s := range settings {
		values = append(values, Value{s.key, s.line, s.text, s.items})
	}
	return values, err
}
