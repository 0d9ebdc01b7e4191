package storedconfigs

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
)

const minInsyncReplicas = "min.insync.replicas"

// broker serves the dynamic broker configs, which are the topic defaults.
type broker struct {
	catalog *topicconfig.Catalog
	store   backend.TopicDefaults // nil if the backend lacks the capability
	topics  settings.Topics
	backend backend.Backend
}

// describe returns the configs of a broker. An empty name means the cluster's defaults, of which it returns only those
// that have been set.
func (b broker) describe(name string) []topicconfig.Entry {
	entries := b.catalog.BrokerEntries()
	if name != "" {
		return entries
	}
	var cluster []topicconfig.Entry
	for _, e := range entries {
		i := slices.IndexFunc(e.Synonyms, func(s topicconfig.Synonym) bool { return s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig })
		if i >= 0 {
			e.Value, e.Source, e.Synonyms = e.Synonyms[i].Value, e.Synonyms[i].Source, e.Synonyms[i:i+1]
			cluster = append(cluster, e)
		}
	}
	slices.SortFunc(cluster, func(a, b topicconfig.Entry) int { return strings.Compare(a.Name, b.Name) })
	return cluster
}

func (b broker) alter(ctx context.Context, e topicadmin.Edit) topicadmin.Fault {
	_, err := b.apply(b.catalog.Defaults(), e)
	if err == nil && !e.ValidateOnly && b.store != nil {
		err = b.store.AlterTopicDefaults(ctx, func(present topicconfig.Defaults) (topicconfig.Defaults, error) { return b.apply(present, e) })
	}
	return faultOf(err, kerr.InvalidRequest)
}

// apply returns the validated defaults after an edit.
func (b broker) apply(defaults topicconfig.Defaults, e topicadmin.Edit) (_ topicconfig.Defaults, err error) {
	configs := &defaults.Broker
	if e.Name == "" {
		configs = &defaults.Cluster
	}
	minInsyncBefore := (*configs)[minInsyncReplicas] // it may be from a run with other settings
	if e.Replace {
		*configs = nil
	}
	if *configs, err = topicconfig.ApplyChanges(*configs, e.Changes, b.catalog.LookupBroker); err != nil {
		return defaults, err
	}
	for name, value := range *configs {
		d, _ := b.catalog.LookupBroker(name)
		if (*configs)[name], err = d.Canonical(value); err != nil {
			return defaults, err
		}
	}
	// The value is checked only if this edit changes it, so that a stored one does not block other edits.
	if value, set := (*configs)[minInsyncReplicas]; set && value != minInsyncBefore {
		if err := b.checkMinInsync(value); err != nil {
			return defaults, err
		}
	}
	_, err = b.catalog.With(defaults)
	return defaults, err
}

// checkMinInsync refuses a canonical min.insync.replicas that promises more copies than a write waits for.
func (b broker) checkMinInsync(value string) error {
	quorum := backend.StorageNodesOf(b.backend).Quorum()
	if n, err := strconv.Atoi(value); err == nil && n <= quorum || b.topics.AcceptAnyReplicationFactor {
		return nil
	}
	reason := "must be 1, because the gateway is the only replica. "
	if quorum > 1 {
		reason = fmt.Sprintf("must be at most %d, because a write waits for that many nodes of the storage cluster. ", quorum)
	}
	return &backend.ConfigError{Name: minInsyncReplicas, Reason: reason + topicadmin.ReplicationHint}
}
