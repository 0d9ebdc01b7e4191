package console

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// commonConfigs come first, in this order.
var commonConfigs = []string{"retention.ms", "retention.bytes", "cleanup.policy", topicconfig.MaxMessageBytes, "compression.type", "segment.bytes", "segment.ms"}

type configRow struct {
	Name, Value, Source, Documentation string
	Own                                bool   // set on the topic
	IfEmpty                            string // what an empty field of a form stands for
	kind                               kmsg.ConfigType
}

var configColumns = columns[configRow]{
	"name":   by(func(c configRow) string { return c.Name }),
	"source": by(func(c configRow) string { return c.Source }),
}

// topicConfigs are the configs of a topic. Inert has those that have no effect in the gateway and that the topic
// does not override. Effective has all others.
type topicConfigs struct{ Effective, Inert []configRow }

func (c topicConfigs) all() []configRow { return slices.Concat(c.Effective, c.Inert) }

// configsOf returns a topic's configs, with the common ones first and the others by name.
func configsOf(catalog *topicconfig.Catalog, t backend.Topic) (configs topicConfigs) {
	entries := topicconfig.AsDefaults(catalog.Entries(t.Overrides), t.Undeclared)
	rank := func(e topicconfig.Entry) int { return slices.Index(append(slices.Clip(commonConfigs), e.Name), e.Name) }
	slices.SortStableFunc(entries, by(rank))
	for _, e := range entries {
		row := configRow{
			Name: e.Name, Value: e.Value, Source: source(e.Source), Documentation: e.Documentation,
			Own: e.Source == kmsg.ConfigSourceDynamicTopicConfig, kind: e.Type,
		}
		if d, _ := catalog.Lookup(e.Name); d.Effective || row.Own {
			configs.Effective = append(configs.Effective, row)
		} else {
			configs.Inert = append(configs.Inert, row)
		}
	}
	return configs
}

func source(s kmsg.ConfigSource) string {
	switch s {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic override"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "gateway configuration"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	}
	return strings.ToLower(s.String())
}

const unlimited = "unlimited"

// noLimit returns the Kafka value that the word "unlimited" stands for in a form, such as -1 for retention.ms. If
// the config is not a limit, it returns the word itself, so that the resulting error quotes what the user typed.
func (row configRow) noLimit() string {
	switch {
	case strings.HasPrefix(row.Name, "retention."):
		return "-1"
	case row.kind == kmsg.ConfigTypeLong:
		return strconv.FormatInt(math.MaxInt64, 10)
	case row.kind == kmsg.ConfigTypeInt && path.Ext(row.Name) == ".bytes":
		return strconv.Itoa(math.MaxInt32)
	}
	return unlimited
}

type unit struct {
	name string
	size int64
}

// configUnits has the units of configs by the ends of their names, the largest first.
var configUnits = map[string][]unit{
	".ms":    {{"d", 86_400_000}, {"h", 3_600_000}, {"m", 60_000}, {"s", 1000}},
	".bytes": {{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}},
}

// Readable returns the value as a user would type it, such as 7d. It never rounds.
func (row configRow) Readable() string {
	n, _ := strconv.ParseInt(row.Value, 10, 64)
	if row.Value == row.noLimit() || n == math.MaxInt64 {
		return unlimited
	}
	for _, u := range configUnits[path.Ext(row.Name)] {
		if n > 0 && n%u.size == 0 {
			return fmt.Sprint(n/u.size, u.name)
		}
	}
	return row.Value
}

// Shown returns the value for a sentence.
func (row configRow) Shown() string { return cmp.Or(row.WithUnit(), row.Value, "empty") }

// WithUnit returns a duration or a size for reading, such as 7 days. It is empty for other values.
func (row configRow) WithUnit() string {
	n, err := strconv.ParseInt(row.Value, 10, 64)
	switch ext := path.Ext(row.Name); {
	case row.Readable() == unlimited && row.Value != unlimited:
		return unlimited
	case err != nil || n < 0:
	case ext == ".bytes":
		return size(n)
	case ext == ".ms" && n <= math.MaxInt64/int64(time.Millisecond):
		return days(time.Duration(n) * time.Millisecond)
	}
	return ""
}
