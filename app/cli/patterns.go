package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
)

// addRegex adds the --regex flag, with which a command treats its arguments as regular expressions.
func (o *options) addRegex(c *cobra.Command) {
	c.Flags().BoolVarP(&o.regex, "regex", "r", false, "treat each argument as a regular expression that must match a whole name")
}

// matchNames returns the sorted names that some pattern matches in full, and the patterns that match
// no name.
func matchNames(patterns, names []string) (matched, unmatched []string, err error) {
	for _, pattern := range patterns {
		re, err := regexp.Compile(pattern)
		if err != nil {
			return nil, nil, UsageError{fmt.Errorf("--regex: %w", err)}
		}
		re.Longest()
		before := len(matched)
		for _, name := range names {
			if re.FindString(name) == name {
				matched = append(matched, name)
			}
		}
		if len(matched) == before {
			unmatched = append(unmatched, pattern)
		}
	}
	slices.Sort(matched)
	return slices.Compact(matched), unmatched, nil
}

// topicNames returns the topics that a command's arguments select: the arguments themselves or,
// with --regex, the matching topics other than internal ones. A pattern without a match is probably
// a mistake, so it is an error unless --if-exists is set.
func (o *options) topicNames(ctx context.Context, admin adminClient, args []string) ([]string, error) {
	if !o.regex || len(args) == 0 {
		return args, nil
	}
	all, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	matched, unmatched, err := matchNames(args, all.Names())
	if len(unmatched) > 0 && !o.existenceFlags.ifExists {
		return nil, fmt.Errorf("no topic matches %s; a pattern must match a whole name, and .* stands for any characters", list(unmatched))
	}
	return matched, err
}

// withSelectedTopics wraps an action so that it gets the selected topic names as its arguments. If the
// patterns match no topic, work is not called and emptyResult is the result, because
// kadm would take an empty list to mean all topics.
func (o *options) withSelectedTopics(emptyResult result, work action) action {
	return func(ctx context.Context, admin adminClient, args []string) (result, error) {
		topics, err := o.topicNames(ctx, admin, args)
		switch {
		case err != nil:
			return nil, err
		case len(topics) == 0 && len(args) > 0:
			return emptyResult, nil
		}
		return work(ctx, admin, topics)
	}
}

// setUpTopicChange sets up c to call change for the selected topics, and adds the flags --regex,
// --dry-run and --execute. A pattern can match more than its author expects, so with --regex the
// command only shows its plan unless --execute is set.
func (o *options) setUpTopicChange(c *cobra.Command, change func(ctx context.Context, admin adminClient, topics []string, dryRun bool) (result, error)) {
	var dryRun, execute bool
	o.addRegex(c)
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be done, and change nothing")
	c.Flags().BoolVar(&execute, "execute", false, "with --regex, change the matching topics instead of listing them")
	c.RunE = o.runWithAdmin(o.withSelectedTopics(changeReport{}, func(ctx context.Context, admin adminClient, topics []string) (result, error) {
		switch {
		case dryRun && execute:
			return nil, UsageError{errors.New("--dry-run and --execute exclude each other")}
		case dryRun || execute || !o.regex:
			return change(ctx, admin, topics, dryRun)
		}
		// With --regex alone, do a dry run (the argument true). apply turns the errors that
		// --if-exists covers into normal results.
		planned, err := o.existenceFlags.apply(change(ctx, admin, topics, true))
		if planned == nil {
			return nil, err
		}
		return resultWithNote{planned, "nothing was changed; add --execute to apply this to the topics that match"}, err
	}))
}
