package cli

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/profile"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// completionTimeout limits how long a shell waits for names from the cluster.
const completionTimeout = 2 * time.Second

// lister returns the names of one kind of resource.
type lister func(context.Context, adminClient) ([]string, error)

// listers maps a placeholder in a command's usage line to the function that lists its values.
var listers = map[string]lister{
	"TOPIC": func(ctx context.Context, admin adminClient) ([]string, error) {
		found, err := admin.ListTopics(ctx)
		return found.Names(), err
	},
	"GROUP": func(ctx context.Context, admin adminClient) ([]string, error) {
		found, err := admin.ListGroups(ctx)
		return found.Groups(), err
	},
	"TRANSACTIONAL_ID": func(ctx context.Context, admin adminClient) ([]string, error) {
		found, err := admin.ListTransactions(ctx, nil, nil) // no filter by producer ID or state
		return found.TransactionalIDs(), err
	},
}

// shellSafe matches the names that are safe to offer as completions. Any client can choose a
// group's name, and completion scripts pass names through the shell's expansions.
var shellSafe = regexp.MustCompile(`^[\pL\pN_.][\pL\pN_.@+/:-]*$`)

// addCompletion adds shell completion of names from the cluster to a command. It covers flags such
// as --topic and --group, and the arguments if the usage line has a placeholder in listers, as in
// "describe TOPIC...". It also completes the names of configs after --set and --unset.
func (o *options) addCompletion(c *cobra.Command) {
	c.ValidArgsFunction = cobra.NoFileCompletions
	if words := strings.Fields(c.Use); len(words) > 1 && c.Name() != "create" {
		placeholder, several := strings.CutSuffix(strings.Trim(words[1], "[]"), "...")
		if placeholder == "PROFILE" {
			c.ValidArgsFunction = profile.Selector{Environ: o.environ}.Complete
		}
		if list := listers[placeholder]; list != nil {
			c.ValidArgsFunction = func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
				if len(args) > 0 && !several {
					return nil, cobra.ShellCompDirectiveNoFileComp
				}
				return o.complete(c, list, prefix, args), cobra.ShellCompDirectiveNoFileComp
			}
		}
	}
	for placeholder, list := range listers {
		flag := strings.ReplaceAll(strings.ToLower(placeholder), "_", "-")
		// The only error is that the command has no such flag.
		_ = c.RegisterFlagCompletionFunc(flag, func(c *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return o.complete(c, list, prefix, nil), cobra.ShellCompDirectiveNoFileComp
		})
	}
	_ = c.RegisterFlagCompletionFunc("unset", func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return o.completeConfig(c, args, prefix), cobra.ShellCompDirectiveNoFileComp
	})
	_ = c.RegisterFlagCompletionFunc("set", func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		names := o.completeConfig(c, args, prefix)
		for i := range names {
			names[i] += "="
		}
		return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	})
}

// completeConfig returns the configs that c can change and whose names begin with prefix. Those of
// topics come from the catalog, because the topic may not exist yet, and the others from the cluster.
func (o *options) completeConfig(c *cobra.Command, args []string, prefix string) []string {
	if c.Parent().Name() == "topics" {
		names := []string{topicconfig.BestEffort, topicconfig.Format, topicconfig.Rewrite}
		catalog, _ := topicconfig.NewCatalog(nil) // only defaults can be invalid
		for _, d := range catalog.Definitions() {
			names = append(names, d.Name)
		}
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	}
	return o.complete(c, func(ctx context.Context, admin adminClient) (names []string, err error) {
		var resource configResource
		if c.Parent().Name() == "groups" && len(args) > 0 {
			resource, err = groupTarget(ctx, admin, args)
		} else if c.Parent().Name() == "cluster" {
			resource, err = findBroker(ctx, admin, -1)
		}
		if resource.name == "" {
			return nil, err
		}
		configs, err := resource.describe(ctx, admin)
		for _, config := range configs {
			if !config.ReadOnly {
				names = append(names, config.Name)
			}
		}
		return names, err
	}, prefix, nil)
}

// complete returns the names that begin with prefix, except those already given as arguments. It
// reports no errors, which would garble the line that the user is typing.
func (o *options) complete(c *cobra.Command, list lister, prefix string, given []string) []string {
	if _, err := (profile.Selector{Environ: o.environ}).Apply(c.Flags()); err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), min(o.timeout, completionTimeout))
	defer cancel()
	listed := make(chan []string, 1)
	go func() { // a credentials file may be a pipe, and reading it ignores the context
		var names []string
		if admin, err := o.connect(ctx); err == nil {
			names, _ = list(ctx, admin) // after an error, use the names from the brokers that responded
			admin.Close()
		}
		listed <- names
	}()
	select {
	case names := <-listed:
		return slices.DeleteFunc(names, func(name string) bool {
			return !strings.HasPrefix(name, prefix) || !shellSafe.MatchString(name) || slices.Contains(given, name)
		})
	case <-ctx.Done():
		return nil
	}
}
