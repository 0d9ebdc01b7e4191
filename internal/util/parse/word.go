package parse

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Bool reads true, yes, on or 1, and false, no, off or 0, in any case.
func Bool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%s is not true or false", quote(text))
}

// Enum returns the choice that text names. It ignores case, hyphens and underscores, unless
// two choices differ only in those. The choices true and false take the spellings of Bool.
func Enum(text string, choices ...string) (string, error) {
	text = strings.TrimSpace(text)
	if slices.Contains(choices, text) {
		return text, nil
	}
	matches := slices.DeleteFunc(slices.Clone(choices), func(choice string) bool { return fold(choice) != fold(text) })
	if len(matches) == 1 {
		return matches[0], nil
	}
	if b, err := Bool(text); err == nil && slices.Contains(choices, strconv.FormatBool(b)) {
		return strconv.FormatBool(b), nil
	}
	return "", fmt.Errorf("%s is not one of %s", quote(text), strings.Join(choices, ", "))
}

var separators = strings.NewReplacer("-", "", "_", "")

func fold(word string) string { return separators.Replace(strings.ToLower(word)) }
