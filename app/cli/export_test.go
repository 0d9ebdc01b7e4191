package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Who describes the identity of a client.
func (c Connection) Who() string { return c.describeUser() }

// Offers returns the advice for an unsupported SASL mechanism.
func Offers(mechanisms []string) string { return mechanismAdvice(mechanisms) }

// Rights describes the permissions that each command needs.
func Rights() map[string]string { return requiredPermissions }

// Leaves are the names of the commands that connect to a cluster.
func Leaves() (leaves []string) {
	root := &cobra.Command{Use: "kafka-gateway"}
	AddCommands(root, nil)
	for _, family := range root.Commands() {
		if family.Name() == "profiles" || family.Name() == "faults" {
			continue
		}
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

// AddRegistryFlags adds the flags with which a command reaches a schema registry.
func AddRegistryFlags(flags *pflag.FlagSet) { new(registryFlags).addFlags(flags, "") }

// Advice returns the remedy for a connection error.
func Advice(err error) string { return advice(err, false, nil) }
