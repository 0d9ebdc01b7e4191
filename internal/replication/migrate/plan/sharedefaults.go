package plan

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// shareDefaults names the defaults that a share group relies on, and that differ on the target.
func (p *planner) shareDefaults(ctx context.Context) error {
	var names []string
	for _, g := range p.snapshot.Groups {
		if g.Known() && g.Share != nil {
			names = append(names, g.Name)
		}
	}
	source, err := p.Source.WithRetryLimit(observe.CommandRetries).Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	if err != nil {
		return err
	}
	target, err := p.Target.WithRetryLimit(observe.CommandRetries).Describe(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if differences := differingDefaults(source[name], target[name]); len(differences) > 0 {
			p.findings.Add(assess.Warning, observe.GroupSubjectPrefix+name,
				"it keeps its start offsets, but gets other defaults: %s; to keep a value, set it on the group", strings.Join(differences, ", "))
		}
	}
	return nil
}

// differingDefaults compares the configs that a share group sets on neither side.
func differingDefaults(source, target cluster.Description) (differences []string) {
	isSet := func(config string) bool { return source.Overrides[config] != "" || target.Overrides[config] != "" }
	for _, config := range []string{
		groupconfig.ShareAutoOffsetReset.Name, groupconfig.ShareIsolationLevel.Name, groupconfig.ShareLockDuration.Name,
		groupconfig.ShareMaxLocks.Name, groupconfig.ShareDeliveryLimit.Name,
	} {
		from, to := source.Effective[config], target.Effective[config]
		if from != "" && to != "" && from != to && !isSet(config) {
			differences = append(differences, fmt.Sprintf("%s=%s (was %s)", config, to, from))
		}
	}
	return differences
}
