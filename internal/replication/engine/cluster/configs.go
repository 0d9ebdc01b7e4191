package cluster

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// Configs are the values of configs, by name.
type Configs map[string]string

// Pointers returns the configs as kadm takes them.
func (c Configs) Pointers() map[string]*string {
	pointers := make(map[string]*string, len(c))
	for name, value := range c {
		pointers[name] = &value
	}
	return pointers
}

// Int returns the value of a numeric config, or -1 if there is none.
func (c Configs) Int(name string) int64 {
	n, err := strconv.ParseInt(c[name], 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// Compacts reports whether a topic's cleanup.policy includes compaction.
func (c Configs) Compacts() bool { return strings.Contains(c["cleanup.policy"], "compact") }

// Deletes reports whether a topic's cleanup.policy includes retention.
func (c Configs) Deletes() bool { return strings.Contains(c["cleanup.policy"], "delete") }

// Retention returns a topic's retention.ms or retention.bytes, or -1 if that does not apply.
func (c Configs) Retention(name string) int64 {
	if !c.Deletes() {
		return -1
	}
	return c.Int(name)
}

// WithImpliedDefaults adds the configs that an older source lacks, with the values that match its behavior. Before
// Kafka 3.6, a single config limits timestamps in both directions, and by default it sets no limit.
func (c Configs) WithImpliedDefaults() Configs {
	limit := cmp.Or(c["message.timestamp.difference.max.ms"], strconv.FormatInt(math.MaxInt64, 10))
	all := Configs{"message.timestamp.before.max.ms": limit, "message.timestamp.after.max.ms": limit}
	maps.Copy(all, c)
	return all
}

// IsClusterSpecific reports whether a topic config makes sense only in its own cluster, and so is never copied.
func IsClusterSpecific(name string) bool {
	return strings.HasSuffix(name, ".replication.throttled.replicas") || name == topicconfig.MirrorSource || topicconfig.IggyOnly(name)
}

// Description is the configs of a topic or group, or why they cannot be read.
type Description struct {
	// Effective are the effective values. Overrides are those that are set on the object itself.
	Effective, Overrides Configs
	Err                  error
}

// NamesPerRequest is the most topics or groups that one request names, which bounds the size of the response.
const NamesPerRequest = 200

// Describe returns a Description of each named topic or group, with the given configs, or with all if none is given. It
// retries requests that fail as a whole. It returns only a fatal error, and puts any other into the Descriptions.
func (c *Cluster) Describe(ctx context.Context, kind kmsg.ConfigResourceType, names []string, configs ...string) (map[string]Description, error) {
	all := map[string]Description{}
	for chunk := range slices.Chunk(names, NamesPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range chunk {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: configs})
		}
		var resp *kmsg.DescribeConfigsResponse
		err := c.Retry(ctx, func() (err error) {
			resp, err = req.RequestWith(ctx, c.AnyBroker())
			return err
		})
		if IsFatal(ctx, err) {
			return nil, err
		}
		if err == nil {
			for _, r := range resp.Resources {
				all[r.ResourceName] = c.description(r)
			}
			err = c.named(errOmitted)
		}
		for _, name := range chunk {
			if _, described := all[name]; !described {
				all[name] = Description{Err: err}
			}
		}
	}
	return all, nil
}

func (c *Cluster) description(r kmsg.DescribeConfigsResponseResource) Description {
	if err := ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
		return Description{Err: c.named(WithPermissionHint(err, "DESCRIBE_CONFIGS"))}
	}
	d := Description{Effective: Configs{}, Overrides: Configs{}}
	for _, config := range r.Configs {
		if config.Value == nil {
			continue
		}
		d.Effective[config.Name] = *config.Value
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig || config.Source == kmsg.ConfigSourceGroupConfig {
			d.Overrides[config.Name] = *config.Value
		}
	}
	return d
}

// DescribeTopic returns one topic's configs. It retries.
func (c *Cluster) DescribeTopic(ctx context.Context, name string) (d Description, err error) {
	err = c.RetryTopic(ctx, name, func() error {
		all, err := c.Describe(ctx, kmsg.ConfigResourceTypeTopic, []string{name})
		d = all[name]
		if err != nil {
			return err
		}
		return d.Err
	})
	return d, err
}

// AlterConfigs changes the configs of a group, or those of the cluster.
func (c *Cluster) AlterConfigs(ctx context.Context, resource kmsg.IncrementalAlterConfigsRequestResource) error {
	return c.alterConfigs(ctx, resource, false)
}

// ValidateConfigs returns the error that AlterConfigs would, and changes nothing.
func (c *Cluster) ValidateConfigs(ctx context.Context, resource kmsg.IncrementalAlterConfigsRequestResource) error {
	return c.alterConfigs(ctx, resource, true)
}

// ChangeToSet returns the change that sets the configs on a topic or group.
func (c Configs) ChangeToSet(kind kmsg.ConfigResourceType, name string) kmsg.IncrementalAlterConfigsRequestResource {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, config := range slices.Sorted(maps.Keys(c)) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config, Value: new(c[config])})
	}
	return resource
}

func (c *Cluster) alterConfigs(ctx context.Context, resource kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) error {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}, ValidateOnly: validateOnly}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil || len(resp.Resources) == 0 {
		return err
	}
	return ResponseError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}
