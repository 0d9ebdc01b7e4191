package catalog

import (
	"maps"
	"math"
	"strconv"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file translates between Kafka's retention configs and the retention that Iggy applies to a topic: an expiry in
// µs, and a size limit for all partitions together. Iggy's values are the truth, because native clients can change
// them.

// The topic configs that correspond to settings of an Iggy topic.
const (
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
	cleanupPolicy  = "cleanup.policy"
)

const (
	// maxSize is the largest size limit that is sent. Iggy 0.8.0 multiplies it by nine in
	// 64 bits, and would start deleting after an overflow.
	maxSize = 1 << 60
	// maxExpiryMs is the longest expiry that is sent. Iggy adds it to times in µs, in 64 bits.
	maxExpiryMs = math.MaxInt64 / 1000
)

// retentionOf returns the retention that Iggy should apply for a topic's effective config. Iggy must delete nothing if
// the cleanup.policy lacks "delete". The same holds for a mirror, which follows its source's deletions, and for a
// rewritten topic, whose segments the gateway deletes.
//
// Neither value is ever 0. Iggy reads 0 as its default or, for the size in an update, as keeping nothing.
func retentionOf(c topicconfig.Config, partitions int32) driver.Retention {
	r := driver.KeepAll
	if !c.Delete || c.MirrorSource != "" || c.Rewrite {
		return r
	}
	if ms := c.RetentionMs; ms >= 0 && ms <= maxExpiryMs {
		r.Expiry = max(iggcon.Duration(ms)*iggcon.Millisecond, iggcon.Microsecond)
	}
	n := max(int64(partitions), 1)
	if bytes := c.RetentionBytes; bytes >= 0 && bytes <= maxSize/n {
		r.MaxSize = max(uint64(bytes)*uint64(n), 1)
	}
	return r
}

// clamp raises the size limit to the smallest that the server accepts for the topic.
func (l Listing) clamp(r driver.Retention) driver.Retention {
	r.MaxSize = max(r.MaxSize, l.minSize)
	return r
}

// visibleOverrides returns the overrides that clients see. These are the stored ones, unless the retention that Iggy
// actually applies differs from what they ask for, as after a change with Iggy's own tools. The result then shows
// Iggy's retention.
func visibleOverrides(configs Resolver, stored map[string]string, partitions int32, actual driver.Retention) map[string]string {
	config := configs.Resolve(stored)
	wanted := retentionOf(config, partitions)
	visible := maps.Clone(stored)
	if visible == nil {
		visible = map[string]string{}
	}
	if sameRetention(wanted, actual) {
		return visible
	}
	if !config.Delete { // the policy says not to delete, but Iggy does
		visible[cleanupPolicy] = "delete"
		if config.Compact {
			visible[cleanupPolicy] = "compact,delete"
		}
	}
	if !sameExpiry(wanted, actual) || !config.Delete {
		override(configs, visible, retentionMs, RetentionMs(actual), func(c topicconfig.Config) int64 { return c.RetentionMs })
	}
	if wanted.MaxSize != actual.MaxSize || !config.Delete {
		override(configs, visible, retentionBytes, RetentionBytes(actual, partitions), func(c topicconfig.Config) int64 { return c.RetentionBytes })
	}
	return visible
}

// override makes a config have a value. It leaves the config out of overrides if that is the default. effective reads
// the config from a resolved Config.
func override(configs Resolver, overrides map[string]string, name string, value int64, effective func(topicconfig.Config) int64) {
	delete(overrides, name)
	if effective(configs.Resolve(overrides)) != value {
		overrides[name] = strconv.FormatInt(value, 10)
	}
}

func sameRetention(a, b driver.Retention) bool { return sameExpiry(a, b) && a.MaxSize == b.MaxSize }

// sameExpiry reports whether two expiries are equivalent. Iggy has two ways to say that nothing expires: a topic that
// was created with the server's default reports 0 after a restart.
func sameExpiry(a, b driver.Retention) bool {
	return a.Expiry == b.Expiry || RetentionMs(a) == -1 && RetentionMs(b) == -1
}

// RetentionMs returns the equivalent retention.ms. It rounds up, except that 1 µs stands for 0.
func RetentionMs(r driver.Retention) int64 {
	switch {
	case r.Expiry == iggcon.IggyExpiryServerDefault, r.Expiry > maxExpiryMs*iggcon.Millisecond:
		return -1
	case r.Expiry == iggcon.Microsecond:
		return 0
	}
	return int64((r.Expiry + iggcon.Millisecond - 1) / iggcon.Millisecond)
}

// RetentionBytes returns the equivalent retention.bytes.
func RetentionBytes(r driver.Retention, partitions int32) int64 {
	if r.MaxSize > math.MaxInt64 {
		return -1
	}
	return int64(r.MaxSize) / max(int64(partitions), 1)
}
