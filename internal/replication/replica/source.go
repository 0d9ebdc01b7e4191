package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

var errOwnReplica = errors.New("replica.source is refused, because it is a replica of this gateway; " +
	"remove the setting here, or to swap the two, promote that one first and then empty this one")

// checkSource returns the source's cluster ID, unless the gateway must not follow it. own is the gateway's metadata.
func checkSource(ctx context.Context, p *pair.Pair, own cluster.Metadata) (id string, err error) {
	if err := p.Source.Client.Ping(ctx); err != nil {
		return "", fmt.Errorf("replica.source cannot be used: %w; start it, or correct the replica section; if it is lost, run migrate promote", err)
	}
	ctx, cancel := context.WithTimeout(ctx, assess.MaxLag) // so that the caller can look for a promotion between attempts
	defer cancel()
	source, err := p.Source.Metadata(ctx)
	switch s := p.State(); {
	case err != nil:
		return "", err
	case source.ID == own.ID:
		return "", fmt.Errorf("replica.source is refused, because it is this gateway's own cluster, %s; name the other cluster, or remove the setting", own.ID)
	case s.Started() && s.Claim.SourceClusterID != source.ID:
		return "", fmt.Errorf("this gateway is a replica of cluster %s, but replica.source is cluster %s; "+
			"if the source has lost its data, run migrate promote, and otherwise correct replica.source", s.Claim.SourceClusterID, source.ID)
	}
	// The source must not be a replica of this gateway. Its status shows that even if it has no mirrors yet. Only a
	// gateway responds with a status.
	if status, _ := replicastatus.Ask(ctx, p.Source.Client); status != nil && status.SourceID == own.ID {
		return "", errOwnReplica
	}
	return source.ID, checkSharedTopics(ctx, p, source, own)
}

// checkSharedTopics looks at the selected topics that both sides have, and that are not copies here. It refuses the
// source if one of them is a mirror of this gateway there. It also refuses to start a new replica while there is any.
func checkSharedTopics(ctx context.Context, p *pair.Pair, source, own cluster.Metadata) error {
	shared := slices.DeleteFunc(slices.Sorted(maps.Keys(own.Topics)), func(name string) bool {
		return !source.MayHave(name) || !p.ScopeOfOptions().CoversTopic(own.Topics[name]) || p.StoredTopic(own.Topics[name]) != nil
	})
	described, err := p.Source.Describe(ctx, kmsg.ConfigResourceTypeTopic, shared, mirror.SourceConfig)
	for _, d := range described {
		if strings.HasPrefix(d.Effective[mirror.SourceConfig], own.ID+"/") {
			return errOwnReplica
		}
	}
	if err == nil && len(shared) > 0 && !p.State().Started() { // a former primary must not lose its last records, or its ACLs
		return fmt.Errorf("this gateway cannot become a replica, because it has its own topic %s; if it was the primary, "+
			"run migrate save and then empty its storage, and otherwise delete the topic or add it to replica.exclude_topics", shared[0])
	}
	return err
}
