package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configResource identifies the broker or group whose configs a command shows or changes. name is
// the resource name in the request, which is empty for the defaults of all brokers. label is the
// name to show to the user.
type configResource struct {
	kind        kmsg.ConfigResourceType
	name, label string
}

// describe returns all configs of the resource.
func (resource configResource) describe(ctx context.Context, admin adminClient) (configs []kmsg.DescribeConfigsResponseResourceConfig, _ error) {
	req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: resource.kind, ResourceName: resource.name}}}
	resp, err := req.RequestWith(ctx, admin.kgoClient)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, addNamesIfDenied(withMessage(err, orEmpty(r.ErrorMessage)), resource.label)
		}
		configs = append(configs, r.Configs...)
	}
	return configs, nil
}

// configTarget is a function that returns the resource that a command's arguments name.
type configTarget func(ctx context.Context, admin adminClient, args []string) (configResource, error)

func groupTarget(_ context.Context, _ adminClient, args []string) (configResource, error) {
	return configResource{kmsg.ConfigResourceTypeGroupConfig, args[0], args[0]}, nil
}

type configRow struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"` // null: not set, or a secret
	Source string  `json:"source"`
}

type configRows []configRow

func (rows configRows) table(t *table) {
	t.row("NAME", "VALUE", "SOURCE")
	for _, r := range rows {
		t.row(r.Name, orEmpty(r.Value), r.Source)
	}
}

// setUpShowConfigs sets c's flags and RunE so that it prints the configs of target. It returns c.
func (o *options) setUpShowConfigs(c *cobra.Command, target configTarget) *cobra.Command {
	all := c.Flags().Bool("all", false, "also show the configs that have their default")
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		resource, err := target(ctx, admin, args)
		if err != nil {
			return nil, err
		}
		configs, err := resource.describe(ctx, admin)
		if err != nil {
			return nil, err
		}
		rows := configRows{}
		for _, config := range configs {
			if *all || config.Source != kmsg.ConfigSourceDefaultConfig {
				rows = append(rows, configRow{config.Name, config.Value, config.Source.String()})
			}
		}
		slices.SortFunc(rows, func(a, b configRow) int { return strings.Compare(a.Name, b.Name) })
		return rows, nil
	})
	return c
}

// setUpAlterConfigs sets c's flags and RunE so that it changes the configs of target. It returns c.
func (o *options) setUpAlterConfigs(c *cobra.Command, target configTarget) *cobra.Command {
	set := c.Flags().StringArray("set", nil, "config to set, as NAME=VALUE; may be repeated")
	unset := c.Flags().StringArray("unset", nil, "config to reset to its default; may be repeated")
	dryRun := c.Flags().Bool("dry-run", false, "validate the request without changing anything")
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if len(*set)+len(*unset) == 0 {
			return nil, UsageError{errors.New(nameOf(c) + " needs --set or --unset")}
		}
		values, parseErr := parseSetFlags(*set)
		resource, err := target(ctx, admin, args)
		if err = cmp.Or(parseErr, err); err != nil {
			return nil, err
		}
		var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
		for _, name := range slices.Sorted(maps.Keys(values)) {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: values[name]})
		}
		for _, name := range *unset {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{
			ValidateOnly: *dryRun, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: resource.kind, ResourceName: resource.name, Configs: changes}},
		}).RequestWith(ctx, admin.kgoClient)
		if err != nil {
			return nil, err
		}
		changedText := "configs changed"
		if *dryRun {
			changedText = "configs would be changed"
		}
		var report changeReport
		for _, r := range resp.Resources {
			report.add(resource.label, changedText, withMessage(kerr.ErrorForCode(r.ErrorCode), orEmpty(r.ErrorMessage)))
		}
		return report.resultAndErrors()
	})
	return c
}

func groupsConfigs(o *options) *cobra.Command {
	return o.setUpShowConfigs(&cobra.Command{Use: "configs GROUP", Short: "Show the configs of a group", Args: requireOneName("group"),
		Example: "  kafka-gateway groups configs jobs --all"}, groupTarget)
}

func groupsAlter(o *options) *cobra.Command {
	return o.setUpAlterConfigs(&cobra.Command{
		Use: "alter GROUP", Short: "Change the configs of a group, which need not exist", Args: requireOneName("group"),
		Example: "  kafka-gateway groups alter jobs --set share.auto.offset.reset=earliest",
	}, groupTarget)
}
