package observe

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Brokers are the configs of each broker of both sides. One that cannot be read has the reason.
type Brokers struct{ Source, Target []cluster.BrokerConfigs }

// Brokers reads the named configs of the brokers in some metadata.
func (o *Observer) Brokers(ctx context.Context, source, target cluster.Metadata, names []string) (b Brokers, err error) {
	b.Source, err = o.source.DescribeBrokers(ctx, source.Brokers, names)
	if err != nil {
		return b, err
	}
	b.Target, err = o.target.DescribeBrokers(ctx, target.Brokers, names)
	return b, err
}
