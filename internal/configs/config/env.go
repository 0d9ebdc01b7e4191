package config

import (
	"regexp"
	"slices"
	"strings"
)

// EnvPrefix begins the name of every environment variable that sets a key.
const EnvPrefix = "KAFKA_GATEWAY_"

// FileVar is the environment variable that names the configuration file.
const FileVar = EnvPrefix + "CONFIG"

// EnvName returns the environment variable of a key. Two underscores stand for a dot.
func EnvName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "__"))
}

// Getenv returns the last value of a variable in environ, or "".
func Getenv(environ []string, name string) string {
	for _, entry := range slices.Backward(environ) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// notAKey matches the variables, without the prefix, that have another purpose: those of
// the commands, the tests and the images, and those that Kubernetes injects for a Service whose name
// begins with kafka-gateway.
var notAKey = regexp.MustCompile(`^(CONFIG|BOOTSTRAP|(FROM_|TO_)?PROFILE|(TEST|IMAGE)_\w*|PORT(_\d+_\w*)?)=|` + serviceVariable.String())

var serviceVariable = regexp.MustCompile(`^(\w+_)?(SERVICE_(HOST|PORT(_\w*)?)=|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=|PORT=(tcp|udp|sctp)://)`)

// IsServiceVariable reports whether NAME=VALUE has a form that Kubernetes sets for Services.
func IsServiceVariable(entry string) bool { return serviceVariable.MatchString(entry) }

// asSpelled lets a variable refer to an entry that the file spells with hyphens or capital letters. A shell cannot put
// a hyphen in a variable's name, and the name is all in upper case. For example, if others has a key in the section
// listeners.My-Net, then listeners.my_net.listen becomes listeners.My-Net.listen. A key whose own section is in others
// stays as it is.
func asSpelled(key string, others []setting) string {
	own := key[:strings.LastIndexByte(key, '.')+1]
	if slices.ContainsFunc(others, func(s setting) bool { return strings.HasPrefix(s.key, own) }) {
		return key
	}
	for _, s := range others {
		section := s.key[:strings.LastIndexByte(s.key, '.')+1]
		underscored := strings.ReplaceAll(section, "-", "_")
		spelledDifferently := section != strings.ToLower(underscored)
		if spelledDifferently && len(section) <= len(key) && strings.EqualFold(underscored, key[:len(section)]) {
			return section + key[len(section):]
		}
	}
	return key
}

// joinedVariables matches a variable whose value contains another, as after an environment file has lost a line end.
// The group is the first one's name.
var joinedVariables = regexp.MustCompile(`(?s)^(` + EnvPrefix + `[^=]*)=.*` + EnvPrefix + `[\w-]+=`)

// rejectJoinedVariables reports those variables and returns the others, because a later error could quote a secret as a
// part of such a value.
func (l loader) rejectJoinedVariables(environ []string) (others []string) {
	for _, entry := range environ {
		if joined := joinedVariables.FindStringSubmatch(entry); joined != nil {
			l.add("%s: its value contains another variable; put each variable on a line of its own", joined[1])
			continue
		}
		others = append(others, entry)
	}
	return others
}

func fromEnv(environ []string, reference []Key) (settings []setting) {
	for _, entry := range environ {
		entry, ours := strings.CutPrefix(entry, EnvPrefix)
		if !ours {
			continue
		}
		name, value, _ := strings.Cut(entry, "=")
		key := strings.ReplaceAll(strings.ToLower(name), "__", ".")
		if !notAKey.MatchString(entry) || slices.ContainsFunc(reference, func(k Key) bool { return matches(k.Pattern, key) }) {
			settings = append(settings, setting{key: key, text: value, origin: "env " + EnvPrefix + name})
		}
	}
	return settings
}
