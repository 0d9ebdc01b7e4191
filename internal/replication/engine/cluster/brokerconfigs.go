package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerConfigs are the configs of one broker. Its Overrides are the dynamic configs that are set for it alone.
type BrokerConfigs struct {
	ID int32
	Description
}

// DescribeBrokers returns the named configs of a cluster's brokers, in the order of their IDs. A broker knows only its
// own configs, so all brokers are asked in parallel. The failure of one is in its entry. It retries as
// [Cluster.RetryBrokers] does, and returns only a fatal error.
func (c *Cluster) DescribeBrokers(ctx context.Context, ids []int32, names []string) ([]BrokerConfigs, error) {
	var all []BrokerConfigs
	last := map[int32]BrokerConfigs{} // so that a retry asks only the brokers that have not responded
	err := c.RetryBrokers(ctx, ids, func(ids []int32) (err error) {
		all = make([]BrokerConfigs, len(ids))
		var asking sync.WaitGroup
		for i, id := range slices.Sorted(slices.Values(ids)) {
			all[i] = last[id]
			if all[i].Effective == nil {
				asking.Go(func() { all[i] = BrokerConfigs{id, c.describeBroker(ctx, id, names)} })
			}
		}
		asking.Wait()
		for _, b := range all {
			last[b.ID] = b
			err = cmp.Or(err, b.Err)
		}
		return err
	})
	if IsFatal(ctx, err) {
		return nil, err
	}
	return all, nil
}

func (c *Cluster) describeBroker(ctx context.Context, id int32, names []string) Description {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), ConfigNames: names},
	}
	resp, err := req.RequestWith(ctx, c.broker(id))
	if err == nil && len(resp.Resources) == 0 {
		err = errOmitted
	}
	if err != nil {
		return Description{Err: c.named(fmt.Errorf("broker %d: %w", id, err))}
	}
	r := resp.Resources[0]
	if err := ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
		return Description{Err: c.named(WithPermissionHint(err, "DESCRIBE_CONFIGS on the cluster"))}
	}
	d := c.description(r)
	for _, config := range r.Configs {
		if config.Source == kmsg.ConfigSourceDynamicBrokerConfig {
			d.Overrides[config.Name] = d.Effective[config.Name]
		}
	}
	return d
}

// GatewayTraits are the configs that AreOfGateway needs. Every Kafka broker has both, and a gateway only the first.
var GatewayTraits = []string{"socket.request.max.bytes", "num.network.threads"}

// AreOfGateway reports whether the configs of a broker are those of a gateway.
func (c Configs) AreOfGateway() bool { return c[GatewayTraits[0]] != "" && c[GatewayTraits[1]] == "" }

// AreOfKafka reports whether the configs of a broker are those of Kafka. Configs that are unknown are of neither.
func (c Configs) AreOfKafka() bool { return c[GatewayTraits[1]] != "" }
