package catalog

import (
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Earlier releases would serve a rewritten topic without its older records, and report no error. So
// the commit that first turns topicconfig.Rewrite on raises the journal's version, as the batch format
// does. An upgrade alone must not cause that.

// rewrittenSegmentSize is the largest segment of a new rewritten topic. Only sealed segments are
// deleted, and an erasure has to fill one.
const rewrittenSegmentSize = 16 << 20

// maxRewrittenPartitions leaves room for the copies in progress, among the 4,096 topics of a stream of bases.
const maxRewrittenPartitions = 4000

// Rewriting says whether topicconfig.Rewrite is the default.
type Rewriting string

// The values of iggy.compaction.rewrite. An empty one means RewriteAuto.
const (
	RewriteAuto   Rewriting = "auto" // on a single server, unless an earlier release has created the journal
	RewriteAlways Rewriting = "always"
	RewriteNever  Rewriting = "never"
)

// Enabled reports whether it is the default with a journal and a server. A cluster can lose its latest
// writes, and those may be the only copy of old keys.
func (r Rewriting) Enabled(view journal.View, caps driver.Capabilities) bool {
	_, marked := view.Get(metastore.KeyRewriting)
	return r == RewriteAlways || r != RewriteNever && marked && caps.Cluster == nil
}

// withDefaultRewrite turns rewriting on for a new topic that gets it by default. While that is not
// possible, the topic is created without it.
func (c *Catalog) withDefaultRewrite(overrides map[string]string) map[string]string {
	config := c.deps.Configs.Resolve(overrides)
	if _, set := overrides[topicconfig.Rewrite]; set || !config.Compact || !config.BatchFormat || !c.deps.Rewriting.Enabled(c.deps.Meta, c.caps) || c.checkRewrite() != nil {
		return overrides
	}
	return topicconfig.WithRewrite(overrides)
}

// checkRewriteConfig returns a *backend.ConfigError if overrides ask for rewriting, and that is not possible now.
func (c *Catalog) checkRewriteConfig(overrides map[string]string) error {
	if !topicconfig.Rewrites(overrides) {
		return nil
	}
	if err := c.checkRewrite(); err != nil {
		return &backend.ConfigError{Name: topicconfig.Rewrite, Reason: err.Error()}
	}
	return nil
}

// checkRewritePartitions returns a *backend.ConfigError if overrides ask for more bases than Iggy can hold.
func checkRewritePartitions(overrides map[string]string, partitions int32) error {
	if !topicconfig.Rewrites(overrides) || partitions <= maxRewrittenPartitions {
		return nil
	}
	return &backend.ConfigError{Name: topicconfig.Rewrite, Reason: fmt.Sprintf(
		"a rewritten topic can have at most %d partitions, because each needs a topic in one Iggy stream", maxRewrittenPartitions)}
}

func (c *Catalog) checkRewrite() error {
	if c.caps.Segments == nil {
		return errors.New("rewriting needs Iggy 0.9 or later, because earlier servers cannot delete segments safely")
	}
	return c.checkMembers(journal.RewriteVersion, "rewriting")
}
