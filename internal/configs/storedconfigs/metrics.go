package storedconfigs

import (
	"cmp"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	maxSubscriptions = 100
	// maxPatternSize bounds the instructions of a compiled pattern, and so its memory.
	maxPatternSize = 2000
	pushInterval   = "interval.ms"
)

func metricsSchema(store *telemetry.Store) schema {
	fallback := store.Config().PushInterval
	entry := func(name, value string, t kmsg.ConfigType, documentation string) topicconfig.Entry {
		return topicconfig.Entry{Name: name, Value: value, Type: t, Source: kmsg.ConfigSourceDefaultConfig, Documentation: documentation}
	}
	return schema{
		kind: format.KindClientMetrics, noun: "Client metrics subscription", source: kmsg.ConfigSourceClientMetricsConfig, limit: maxSubscriptions,
		defaults: []topicconfig.Entry{
			entry(pushInterval, millis(fallback), kmsg.ConfigTypeInt, "Time between two pushes."),
			entry("match", "", kmsg.ConfigTypeList, "Patterns that a client must match, as selector=pattern."),
			entry("metrics", "", kmsg.ConfigTypeList, "Prefixes of the metric names to push; * selects all."),
		},
		emptyName: topicadmin.Refuse(kerr.InvalidRequest, "Subscription name can't be empty"),
		unknown: func(name string) topicadmin.Fault {
			return topicadmin.Refuse(kerr.InvalidRequest, "Unknown client metrics configuration: %s", name)
		},
		validate: func(c configs) topicadmin.Fault {
			_, fault := ruleOf(c, fallback)
			return fault
		},
		changed: func(all map[string]configs) {
			var rules []telemetry.Rule
			for _, name := range slices.Sorted(maps.Keys(all)) {
				if rule, fault := ruleOf(all[name], fallback); fault.OK() {
					rules = append(rules, rule)
				}
			}
			store.SetRules(rules)
		},
	}
}

func ruleOf(c configs, fallback time.Duration) (telemetry.Rule, topicadmin.Fault) {
	interval := c.duration(pushInterval)
	rule := telemetry.Rule{Metrics: c["metrics"], Interval: cmp.Or(interval, fallback), Match: map[string]*regexp.Regexp{}}
	if value, set := c[pushInterval]; set && (interval < 100*time.Millisecond || interval > time.Hour) {
		return rule, topicadmin.Refuse(kerr.InvalidRequest, "Invalid value %s for interval.ms, interval must be between 100 and 3600000 (1 hour)", value)
	}
	if c["match"] == "" {
		return rule, topicadmin.Fault{}
	}
	for item := range strings.SplitSeq(c["match"], ",") {
		selector, text, _ := strings.Cut(item, "=")
		selector = strings.TrimSpace(selector)
		pattern := compile(strings.TrimSpace(text))
		if pattern == nil || strings.Contains(text, "=") || !slices.Contains(telemetry.Selectors(), selector) {
			return rule, topicadmin.Refuse(kerr.InvalidConfig, "Illegal client matching pattern: %s", item)
		}
		rule.Match[selector] = pattern
	}
	return rule, topicadmin.Fault{}
}

// compile returns a pattern that must match a whole value, or nil if the text is empty, invalid
// or too complex.
func compile(text string) *regexp.Regexp {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil || text == "" {
		return nil
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxPatternSize {
		return nil
	}
	pattern, _ := regexp.Compile(`^(?:` + parsed.String() + `)$`)
	return pattern
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// duration returns a config in milliseconds, or 0 if it is not set.
func (c configs) duration(name string) time.Duration {
	ms, _ := strconv.ParseInt(c[name], 10, 32)
	return time.Duration(ms) * time.Millisecond
}
