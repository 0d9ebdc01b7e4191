package cli

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// clusterCommands returns the "cluster" command, which only holds subcommands.
func clusterCommands(o *options) *cobra.Command {
	return family("cluster", "Describe and check the cluster; show or change broker configs",
		clusterDescribe(o), clusterHealth(o), clusterCanRestart(o), clusterConfigs(o), clusterAlter(o), clusterUnregister(o))
}

// clusterDetails is the output of "cluster describe".
type clusterDetails struct {
	ID         string      `json:"id"`
	Controller int32       `json:"controller"` // −1: none
	Brokers    []brokerRow `json:"brokers"`
	Leaderless int         `json:"leaderless_partitions"`
}

type brokerRow struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack,omitempty"`
	Leads   int    `json:"leads"` // how many partitions it leads, in topics that the user may describe
}

func (c clusterDetails) table(t *table) {
	t.row("id", c.ID)
	t.row("controller", formatNumber(int64(c.Controller)))
	t.row("partitions without a leader", c.Leaderless)
	t.gap()
	t.row("BROKER", "ADDRESS", "RACK", "LEADS")
	for _, b := range c.Brokers {
		t.row(b.ID, b.Address, b.Rack, b.Leads)
	}
}

func clusterDescribe(o *options) *cobra.Command {
	return &cobra.Command{Use: "describe", Short: "Show the cluster ID, the controller and the brokers", Args: none,
		Example:    "  kafka-gateway cluster describe -b kafka.example.com:9092",
		SuggestFor: []string{"info", "metadata"},
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (result, error) {
			m, err := admin.Metadata(ctx)
			if err != nil {
				return nil, err
			}
			countByLeader := map[int32]int{}
			m.Topics.EachPartition(func(p kadm.PartitionDetail) { countByLeader[p.Leader]++ })
			details := clusterDetails{m.Cluster, m.Controller, []brokerRow{}, countByLeader[-1]} // the leader -1 means none
			for _, b := range m.Brokers {
				details.Brokers = append(details.Brokers, brokerRow{b.NodeID, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)), orEmpty(b.Rack), countByLeader[b.NodeID]})
			}
			return details, nil
		})}
}

func clusterConfigs(o *options) *cobra.Command {
	c := &cobra.Command{Use: "configs", Short: "Show the configs of a broker", Args: none,
		Example: "  kafka-gateway cluster configs --broker 1 --all"}
	id := c.Flags().Int32("broker", -1, "node ID of the broker; -1 takes the first")
	return o.setUpShowConfigs(c, func(ctx context.Context, admin adminClient, _ []string) (configResource, error) {
		return findBroker(ctx, admin, *id)
	})
}

func clusterAlter(o *options) *cobra.Command {
	c := &cobra.Command{
		Use: "alter", Short: "Change broker configs, such as the defaults of topics", Args: none,
		Example: "  kafka-gateway cluster alter --set log.retention.ms=30d",
	}
	id := c.Flags().Int32("broker", -1, "node ID of the broker; -1 changes the default for all brokers")
	return o.setUpAlterConfigs(c, func(ctx context.Context, admin adminClient, _ []string) (configResource, error) {
		if *id == -1 {
			return configResource{kmsg.ConfigResourceTypeBroker, "", "cluster"}, nil // the empty name means all brokers
		}
		return findBroker(ctx, admin, *id)
	})
}

// findBroker checks that the broker with an ID exists, and returns it as a config resource. The ID
// −1 selects the first broker.
func findBroker(ctx context.Context, admin adminClient, id int32) (configResource, error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return configResource{}, err
	}
	ids := brokers.NodeIDs()
	if id == -1 && len(ids) > 0 {
		id = ids[0]
	}
	if !slices.Contains(ids, id) {
		return configResource{}, fmt.Errorf("there is no broker %d; the cluster has %v", id, ids)
	}
	return configResource{kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), fmt.Sprint("broker ", id)}, nil
}
