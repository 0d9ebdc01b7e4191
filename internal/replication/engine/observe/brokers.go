package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file reads the broker configs of both sides, in which assess.CompareBrokers looks for different defaults and
// limits.

// Brokers has the configs of each broker of both sides. If a broker's configs cannot be read, its entry has the error.
type Brokers struct{ Source, Target []cluster.BrokerConfigs }

// ReadBrokers reads the named configs from every broker that the metadata of the source and of the target lists.
func (o *Observer) ReadBrokers(ctx context.Context, source, target cluster.Metadata, names []string) (b Brokers, err error) {
	b.Source, err = o.source.DescribeBrokers(ctx, source.Brokers, names)
	if err != nil {
		return b, err
	}
	b.Target, err = o.target.DescribeBrokers(ctx, target.Brokers, names)
	return b, err
}
