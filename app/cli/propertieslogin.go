package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file reads the SASL settings of the file that --command-config names.

// jaasStringOrComment matches a quoted string (group 1), in which no comment begins, or else a comment.
var jaasStringOrComment = regexp.MustCompile(`("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|//[^\r\n]*|/\*(?s:.*?)(?:\*/|$)`)

// withoutComments removes the // and /* */ comments of sasl.jaas.config, as Kafka's clients do.
func withoutComments(jaas string) string {
	return strings.TrimSpace(jaasStringOrComment.ReplaceAllString(jaas, "$1 "))
}

// jaasOption matches one name="value" option of sasl.jaas.config. It captures the name (group 1), and
// a value that is in double quotes (2), in single quotes (3) or unquoted (4).
var jaasOption = regexp.MustCompile(`([\w.]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+))`)

// login returns the settings of the sasl.* properties. content is the file that p was parsed from.
func (p clientProperties) login(content []byte) *loginSettings {
	mechanism := strings.ToUpper(cmp.Or(p["sasl.mechanism"], p["sasl.mechanisms"])) // the latter is librdkafka's
	options := map[string]string{"username": p["sasl.username"], "password": p["sasl.password"]}
	jaas := withoutComments(p["sasl.jaas.config"])
	for _, found := range jaasOption.FindAllStringSubmatch(jaas, -1) {
		quoted := cmp.Or(found[2], found[3])
		options[found[1]] = cmp.Or(jaasEscape.ReplaceAllString(quoted, "$1"), found[4])
	}
	return &loginSettings{
		mechanism: mechanism, otherModule: jaas != "" && !jaasModule.MatchString(jaas),
		user: options["username"], userHint: misreadHint(content, "username", options["username"], "--user"),
		password: options["password"], passwordHint: misreadHint(content, "password", options["password"], "--password-file"),
	}
}

// misreadHint returns a hint if the client that a file was written for reads its username or password
// differently, or else "". It is only a hint, because the value may also be meant as it is read here.
func misreadHint(content []byte, option, value, flag string) string {
	backslash := regexp.MustCompile(`(?m)^\s*sasl\.` + option + `\b.*\\`)
	switch {
	case configProvider.MatchString(value):
		return fmt.Sprintf("the %s in --command-config %s; use %s", option, refersToProvider, flag)
	case backslash.Match(smallfile.WithLF(content)):
		return fmt.Sprintf("sasl.%s in --command-config has a backslash, which is read as an escape, as in Java and unlike in kcat; use %s", option, flag)
	}
	return ""
}

const refersToProvider = "refers to a config provider, as in ${env:NAME}, which is not expanded"

var (
	configProvider = regexp.MustCompile(`\$\{[^}]+:[^}]+\}`)
	jaasEscape     = regexp.MustCompile(`\\(.)`)
	jaasModule     = regexp.MustCompile(`^\S+\.(Plain|Scram)LoginModule\b`)
)
