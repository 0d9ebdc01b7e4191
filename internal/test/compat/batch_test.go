package compat_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

var batchFormat = map[string]string{topicconfig.Format: topicconfig.FormatBatch}

// recordIggyBatch is recordIggyStandby in the batch format.
func recordIggyBatch(t *testing.T, p program, fixture string) {
	server := iggytest.Real(t, recordedOn(fixture))
	populateFeatures(t, p, fixture, append(iggyFlags(server), "--iggy.format=batch", "--iggy.standby=true", "--iggy.lease_time=3s"))
	recordServer(t, p, fixture, server)
}

// batchRefusal returns why a batch topic cannot be created, or "". It creates none.
func (c *client) batchRefusal() string {
	responses, err := c.admin.ValidateCreateTopics(c.t.Context(), 1, 1, map[string]*string{topicconfig.Format: new(topicconfig.FormatBatch)}, "probe")
	require.NoError(c.t, err)
	if r := responses["probe"]; r.Err != nil {
		return r.Err.Error() + " " + r.ErrMessage
	}
	return ""
}

// describeFormat returns a topic's iggy.format as DescribeConfigs shows it.
func (c *client) describeFormat(topic string) kmsg.DescribeConfigsResponseResourceConfig {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{topicconfig.Format}}}
	req.Version = 4
	resp := call[*kmsg.DescribeConfigsResponse](c, req)
	require.Len(c.t, resp.Resources[0].Configs, 1)
	return resp.Resources[0].Configs[0]
}

func TestFormatIsFixedAtCreation(t *testing.T) {
	t.Parallel()
	for name, storage := range map[string][]string{
		"embedded": embeddedFlags(t.TempDir()), "iggy": iggyFlags(iggytest.StandIn(t, iggytest.At(iggytest.V010))),
	} {
		c := connect(t, current().serve(t, storage...).address())
		c.createTopic("batch", 1, batchFormat)
		c.createTopic("plain", 1, nil)
		incremental := func(topic string, changes ...kadm.AlterConfig) error {
			responses, err := c.admin.AlterTopicConfigs(t.Context(), changes, topic)
			require.NoError(t, err)
			return responses[0].Err
		}
		replace := func(topic string, changes ...kadm.AlterConfig) error {
			responses, err := c.admin.AlterTopicConfigsState(t.Context(), changes, topic)
			require.NoError(t, err)
			return responses[0].Err
		}
		set := func(format string) kadm.AlterConfig {
			return kadm.AlterConfig{Name: topicconfig.Format, Value: &format}
		}
		for _, alter := range []func(string, ...kadm.AlterConfig) error{incremental, replace} {
			require.ErrorIs(t, alter("batch", set("record")), kerr.InvalidConfig, name)
			require.ErrorIs(t, alter("plain", set("batch")), kerr.InvalidConfig, name)
			require.NoError(t, alter("batch", set("batch")), name)
			require.NoError(t, alter("plain", set("record")), name)
			require.NoError(t, alter("batch", kadm.AlterConfig{Name: "retention.ms", Value: new("60000")}), name)
		}
		remove := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: topicconfig.Format}
		require.ErrorIs(t, incremental("batch", remove), kerr.InvalidConfig, name)
		require.NoError(t, incremental("plain", remove), name)
		shown := c.describeFormat("batch")
		require.Equal(t, []any{"batch", true}, []any{*shown.Value, shown.ReadOnly}, name)
		plain, err := c.admin.DescribeTopicConfigs(t.Context(), "plain")
		require.NoError(t, err)
		require.NotEmpty(t, plain[0].Configs)
		for _, config := range plain[0].Configs {
			require.NotEqual(t, topicconfig.Format, config.Key, "a topic without the config has only Kafka's")
		}
	}
}

func TestIggy08RefusesTheBatchFormat(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, server iggytest.Server) {
		const why = "needs Iggy 0.9 or later"
		flags := append(iggyFlags(server), "--iggy.format=batch")
		refused := current().launch(t, flags...)
		require.Empty(t, refused.ready)
		require.Contains(t, refused.log.String(), why)
		require.Contains(t, current().try(t, append([]string{"doctor"}, flags...)...).stdout, why)
		require.Regexp(t, "INVALID_CONFIG.*"+why, connect(t, current().serve(t, iggyFlags(server)...).address()).batchRefusal())
	}
	t.Run("stand-in", func(t *testing.T) { test(t, iggytest.StandIn(t, iggytest.At(iggytest.V08))) })
	t.Run("real", func(t *testing.T) { test(t, iggytest.Real(t, iggytest.At(iggytest.V08))) })
}

// Terraform and topicctl compare a topic's own configs with the declared ones.
func TestOwnConfigsAreTheDeclaredOnes(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, server iggytest.Server) {
		c := connect(t, current().serve(t, append(iggyFlags(server), "--iggy.format=batch")...).address())
		own := func(topic string) (names []string) {
			described, err := c.admin.DescribeTopicConfigs(t.Context(), topic)
			require.NoError(t, err)
			values := map[string]string{}
			for _, config := range described[0].Configs {
				values[config.Key] = config.MaybeValue()
				if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
					names = append(names, config.Key)
				}
			}
			require.Subset(t, values, map[string]string{topicconfig.Format: "batch", topicconfig.Rewrite: "true"})
			return names
		}
		after := func(responses kadm.AlterConfigsResponses, err error) []string {
			require.NoError(t, err)
			require.NoError(t, responses[0].Err)
			return own(responses[0].Name)
		}
		const policy = "cleanup.policy"
		_, err := c.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{policy: new("compact"), topicconfig.Format: new("batch")}, "declared")
		require.NoError(t, err)
		require.Equal(t, []string{policy, topicconfig.Format}, own("declared"))
		_, err = c.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{policy: new("compact")}, "t")
		require.NoError(t, err)
		require.Equal(t, []string{policy}, own("t"))

		all := []kadm.AlterConfig{{Name: policy, Value: new("compact")}, {Name: topicconfig.Format, Value: new("batch")}, {Name: topicconfig.Rewrite, Value: new("true")}}
		require.Equal(t, []string{policy}, after(c.admin.AlterTopicConfigs(t.Context(), all[:1], "t")))
		require.Equal(t, []string{policy, topicconfig.Rewrite}, after(c.admin.AlterTopicConfigs(t.Context(), all[2:], "t")))
		require.Equal(t, []string{policy, topicconfig.Rewrite}, after(c.admin.AlterTopicConfigs(t.Context(), all[:1], "t")))
		require.Equal(t, []string{policy, topicconfig.Format}, after(c.admin.AlterTopicConfigsState(t.Context(), all[:2], "t")))
		require.Equal(t, []string{policy}, after(c.admin.AlterTopicConfigsState(t.Context(), all[:1], "t")))
	}
	t.Run("stand-in", func(t *testing.T) { test(t, iggytest.StandIn(t, iggytest.At(iggytest.V010))) })
	t.Run("real", func(t *testing.T) { test(t, iggytest.Real(t, iggytest.At(iggytest.V010))) })
}
