package topicconfig

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
)

// Catalog knows the topic configs of Kafka 4.4 and the defaults of this
// gateway. It is safe for concurrent use, and changes only in [Catalog.Adopt].
type Catalog struct {
	defs   []Definition // sorted by name
	byName map[string]*Definition
	// plain and entries are the results of Resolve and Entries for a topic without overrides.
	plain   Config
	entries []Entry

	static   []Definition // defs without the dynamic defaults
	defaults Defaults
	adopted  atomic.Pointer[Catalog] // if set, it has the current dynamic defaults; see current
}

// NewCatalog returns a catalog in which defaults, keyed by topic config name, replace Kafka's defaults. The error
// lists every unknown name, and every value that Kafka would refuse.
func NewCatalog(defaults map[string]string) (*Catalog, error) {
	c := &Catalog{defs: kafka44()}
	c.byName = make(map[string]*Definition, len(c.defs))
	for i := range c.defs {
		c.byName[c.defs[i].Name] = &c.defs[i]
	}
	var faults []error
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		if err := c.Validate(name, defaults[name]); err != nil {
			faults = append(faults, err)
			continue
		}
		d := c.byName[name]
		d.Default, d.Set = defaults[name], true
	}
	if err := errors.Join(faults...); err != nil {
		return nil, fmt.Errorf("defaults of topic configs: %w", err)
	}
	addUnlisted(c.byName)
	c.static, c.plain, c.entries = c.defs, c.resolve(nil), plainEntries(c.defs)
	return c, nil
}

// Definitions returns all configs, sorted by name. The caller may modify the slice.
func (c *Catalog) Definitions() []Definition { return slices.Clone(c.current().defs) }

// Lookup returns the definition of a config.
func (c *Catalog) Lookup(name string) (Definition, bool) {
	d, ok := c.current().byName[name]
	if !ok {
		return Definition{}, false
	}
	return *d, true
}

// Validate checks the value of one config by type and range. An error is an
// [Error].
func (c *Catalog) Validate(name, value string) error {
	d, ok := c.byName[name]
	if !ok {
		return Error("Unknown topic config name: " + name)
	}
	return d.validate(value)
}

// Canonical checks a value by type and range, and returns it as Kafka shows it. An error is
// an [Error].
func (d Definition) Canonical(value string) (string, error) {
	if len(value) > MaxValue {
		return "", errTooLong
	}
	return d.canonical(value), d.validate(value)
}

func (d *Definition) validate(value string) error {
	name := d.Name
	v, err := d.parse(value)
	if err != nil || d.check == nil {
		return err
	}
	reason, culprit := d.check(name, v)
	switch {
	case reason == "":
		return nil
	case reason == emptyItem:
		return Error(fmt.Sprintf("Configuration '%s' %s", name, reason))
	case d.Type == double:
		culprit = trim(value) // as it was written: "1.1", "Infinity"
	}
	return invalid(name, culprit, reason)
}

// MaxValue is the maximum length of a config's value, in bytes. Kafka counts UTF-16 units instead, but a longer value
// could not be returned to clients: older versions of DescribeConfigs encode a string's length in 16 bits. A topic
// can have each known config only once, so this also limits all of its configs together to about 1.2 MB.
const MaxValue = math.MaxInt16

// errTooLong has the text that Kafka 4.4 returns when an append makes a list too long. Kafka has no text for a
// request that itself contains such a value: it closes the connection.
var errTooLong = Error(fmt.Sprintf("The configuration value cannot be added because it exceeds the maximum value size of %d bytes.", MaxValue))

// ValidateAll checks all overrides of a topic, each by itself and against the others. If several values are invalid,
// it reports the config whose name sorts first. An error is an [Error].
func (c *Catalog) ValidateAll(overrides map[string]string) error {
	c = c.current()
	names := slices.Sorted(maps.Keys(overrides))
	for _, name := range names { // before the names, as in Kafka
		if len(overrides[name]) > MaxValue {
			return errTooLong
		}
	}
	// Unknown names come first, as Kafka checks them before it parses.
	for _, name := range names {
		if _, ok := c.byName[name]; !ok {
			return c.Validate(name, "")
		}
	}
	for _, name := range names {
		if err := c.Validate(name, overrides[name]); err != nil {
			return err
		}
	}
	least, most := c.number(overrides, minCompactionLag), c.number(overrides, maxCompactionLag)
	if least > most {
		return Error(fmt.Sprintf("conflict topic config setting %s (%d) > %s (%d)",
			minCompactionLag, least, maxCompactionLag, most))
	}
	if c.value(overrides, remoteStorageEnable) == true {
		return Error("Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.")
	}
	return nil
}

// Resolve returns the effective values for a topic with the given overrides. An invalid override is ignored.
func (c *Catalog) Resolve(overrides map[string]string) Config {
	c = c.current()
	if len(overrides) == 0 {
		return c.plain
	}
	return c.resolve(overrides)
}

func (c *Catalog) resolve(overrides map[string]string) Config {
	policy, _ := c.value(overrides, cleanupPolicy).([]string)
	stamp, _ := c.value(overrides, "message.timestamp.type").(string)
	ratio, _ := c.value(overrides, "min.cleanable.dirty.ratio").(float64)
	compression, _ := c.value(overrides, "compression.type").(string)
	codec, recompress := codecs[compression]
	flushMessages, flushMs := c.flush(overrides)
	return Config{
		Delete:               slices.Contains(policy, "delete"),
		Compact:              slices.Contains(policy, "compact"),
		RetentionMs:          c.number(overrides, "retention.ms"),
		RetentionBytes:       max(c.number(overrides, "retention.bytes"), -1),
		MaxMessageBytes:      int32(c.number(overrides, MaxMessageBytes)),
		MaxDecompressedBytes: int32(c.number(overrides, "max.decompressed.message.bytes")),
		LogAppendTime:        stamp == "LogAppendTime",
		TimestampAfterMaxMs:  c.number(overrides, "message.timestamp.after.max.ms"),
		TimestampBeforeMaxMs: c.number(overrides, "message.timestamp.before.max.ms"),
		SegmentBytes:         c.number(overrides, "segment.bytes"),
		SegmentMs:            c.number(overrides, "segment.ms"),
		DeleteRetentionMs:    c.number(overrides, "delete.retention.ms"),
		MinCompactionLagMs:   c.number(overrides, minCompactionLag),
		MaxCompactionLagMs:   c.number(overrides, maxCompactionLag),
		MinCleanableRatio:    ratio,
		FlushMessages:        flushMessages,
		FlushMs:              flushMs,
		Recompress:           recompress,
		Codec:                codec,
		MirrorSource:         overrides[MirrorSource],
		BatchFormat:          FormatOf(overrides) == FormatBatch,
		Rewrite:              slices.Contains(policy, "compact") && Rewrites(overrides),
	}
}

// flush returns the FlushMessages and FlushMs of a Config. Kafka writes "never" as the largest int64, and Config as
// 0. flush.ms=0 asks for a flush after every record.
func (c *Catalog) flush(overrides map[string]string) (messages, ms int64) {
	messages, ms = c.number(overrides, "flush.messages"), c.number(overrides, "flush.ms")
	if ms == 0 {
		return 1, 0
	}
	if messages == math.MaxInt64 {
		messages = 0
	}
	if ms == math.MaxInt64 {
		ms = 0
	}
	return messages, ms
}

// value returns the parsed value of a config: the override's, or the default.
func (c *Catalog) value(overrides map[string]string, name string) any {
	d := c.byName[name]
	if s, ok := overrides[name]; ok && c.Validate(name, s) == nil {
		v, _ := d.parse(s)
		return v
	}
	v, _ := d.parse(d.Default)
	return v
}

func (c *Catalog) number(overrides map[string]string, name string) int64 {
	n, _ := c.value(overrides, name).(int64)
	return n
}
