package variables

import (
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// variable is an environment variable. The zero value is one that is not set.
type variable struct{ name, value string }

func (v variable) isSet() bool { return v.name != "" }

// setting returns the name of the broker config, such as log.dirs.
func (v variable) setting() string {
	name := strings.TrimPrefix(strings.TrimPrefix(v.name, "KAFKA_"), "CFG_")
	return strings.ReplaceAll(strings.ToLower(name), "_", ".")
}

// items returns the parts of the value that are not blank.
func (v variable) items(separator string) (items []string) {
	for item := range strings.SplitSeq(v.value, separator) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// gives returns a value for one of the gateway's keys, with v as its origin. If v is not set, the origin is the
// image's default.
func (v variable) gives(key, value string) config.Default {
	if !v.isSet() {
		return config.Default{Key: key, Value: value, Origin: container.DefaultOrigin}
	}
	return config.Default{Key: key, Value: value, Origin: "env " + v.name}
}

// environment holds Kafka's variables, and tracks which of them the translation has used, so that the others can be
// reported as ignored.
type environment struct {
	all       []variable // sorted by name
	bySetting map[string]variable
	unused    map[string]bool // by name
	bitnami   bool            // the variables were written for Bitnami's image
}

// unprefixed are the variables of Kafka's images whose names do not begin with KAFKA_.
var unprefixed = []string{
	"CLUSTER_ID", "EXTRA_ARGS", "_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "HOSTNAME_COMMAND", "PORT_COMMAND", "BROKER_ID_COMMAND",
}

func newEnvironment(environ []string) *environment {
	e := &environment{bySetting: map[string]variable{}, unused: map[string]bool{}}
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(entry, "=")
		v := variable{name, strings.TrimSpace(value)}
		hasCfg := strings.HasPrefix(name, "KAFKA_CFG_")
		e.bitnami = e.bitnami || hasCfg || name == "ALLOW_PLAINTEXT_LISTENER"
		ofKafka := strings.HasPrefix(name, "KAFKA_") && !strings.HasPrefix(name, config.EnvPrefix) || slices.Contains(unprefixed, name)
		if !ofKafka || v.value == "" || config.IsServiceVariable(entry) {
			continue
		}
		e.all = append(e.all, v)
		e.unused[name] = true
		if !hasCfg || !e.bySetting[v.setting()].isSet() { // the name without CFG_ wins, as in Bitnami's image
			e.bySetting[v.setting()] = v
		}
	}
	return e
}

// peek returns the variable of the first setting that has one.
func (e *environment) peek(settings ...string) variable {
	for _, setting := range settings {
		if v := e.bySetting[setting]; v.isSet() {
			return v
		}
	}
	return variable{}
}

// spellings returns the variables of a setting, both with and without CFG_.
func (e *environment) spellings(setting string) []variable {
	return slices.DeleteFunc(slices.Clone(e.all), func(v variable) bool { return v.setting() != setting })
}

// take is like peek, but also marks the variable as used.
func (e *environment) take(settings ...string) variable {
	v := e.peek(settings...)
	delete(e.unused, v.name)
	return v
}

func (e *environment) ignored() []string { return slices.Sorted(maps.Keys(e.unused)) }
