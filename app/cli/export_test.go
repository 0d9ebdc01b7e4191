package cli

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Lag is what groups describe asks for.
func Lag(ctx context.Context, client *kgo.Client, groups ...string) (kadm.DescribedGroupLags, error) {
	return cluster{kadm.NewClient(client), client}.Lag(ctx, groups...)
}

// Who is as whom a client talks to the cluster.
func (c Connection) Who() string { return c.who() }

// Offers is the advice for who logs in by another mechanism.
func Offers(mechanisms []string) string { return offers(mechanisms) }

// Rights is what each command takes.
func Rights() map[string]string { return rights }

// Leaves are the names of the commands that do something.
func Leaves() (leaves []string) {
	root := &cobra.Command{Use: "kafka-gateway"}
	AddCommands(root, nil)
	for _, family := range root.Commands() {
		if !family.HasSubCommands() {
			leaves = append(leaves, nameOf(family))
		}
		for _, c := range family.Commands() {
			leaves = append(leaves, nameOf(c))
		}
	}
	return leaves
}

// RunWithInput is Run with another standard input.
var RunWithInput = run
