package app

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/iggykafka/gateway/app/cli"
)

// configured ends the pages of commands that read the configuration.
const configured = `
This command reads the same configuration as the gateway: --config FILE, environment
variables and flags. Run kafka-gateway --help to list the configuration keys.
`

// pages are what --help prints of commands that have flags or words of their own, but no
// help of their own, as topics, groups and scram have.
var pages = map[string]string{
	"doctor": `Check the configured setup, or the cluster at --bootstrap as a client sees it, and report
problems and how to fix them. The exit code is 1 if a check fails.

Usage:
  kafka-gateway doctor [--config FILE] [flags]
  kafka-gateway doctor --bootstrap HOST:PORT,... [flags]

Without --bootstrap, doctor connects to the listener that matches the TLS and
authentication flags. If an authorizer is enabled, authenticate as a user who may
DESCRIBE the cluster; otherwise doctor cannot check disk usage.

Flags:
`,
	"apis": `List supported APIs, their versions and how each handles malformed requests. This command
does not start the gateway.

Usage:
  kafka-gateway apis [--acl]

Flags:
      --acl   list each API's authorization checks: operation, resource, result if denied
`,
	"config": `Print every configuration key, its value and its source. Secrets are hidden.

Usage:
  kafka-gateway config            Print the effective configuration, merged from the file,
                                  environment variables, flags and defaults.
  kafka-gateway config --example  Print a configuration file with all keys and defaults.
`,
	"offsets": `List, export or import offsets.

Usage:
  kafka-gateway offsets list           List partition offsets of a running cluster:
                                       earliest, latest or by time. See its --help.
  kafka-gateway offsets export [FILE]  Write all committed offsets as JSON lines to FILE
                                       or standard output.
  kafka-gateway offsets import [FILE]  Commit the exported offsets in FILE or standard
                                       input.

Stop the gateway before you export or import offsets.
`,
	"storage": `Check or repair the files of the embedded store. Stop the gateway first.

Usage:
  kafka-gateway storage verify            Read all metadata and records, and list problems.
                                          The exit code is 1 if there are any.
  kafka-gateway storage repair            Show what a repair would do, and change nothing.
  kafka-gateway storage repair --execute  Repair the store. The original files are kept in
                                          the quarantine directory of storage.dir.

A repair gives up damaged records. If you have a backup, restore that instead.
`,
	"version": `Print version and build information.

Usage:
  kafka-gateway version
`,
}

// helpAfter returns a command line in which the wish for help comes last, where the
// command that reads it looks for it: "help topics create" and "--help topics create"
// are "topics create --help".
func helpAfter(args []string) []string {
	if len(args) < 2 || strings.HasPrefix(args[1], "-") || !slices.Contains([]string{"help", "--help", "-h"}, args[0]) {
		return args
	}
	return append(slices.Clone(args[1:]), "--help")
}

// usage writes what --help prints of a command: its own page, or that of the program with
// all keys, which is that of serve.
func usage(w io.Writer, command string) {
	page, found := pages[command]
	if !found {
		help(w)
		return
	}
	fmt.Fprint(w, page)
	switch command {
	case "doctor":
		fmt.Fprint(w, doctorFlags())
	case "version":
		return
	}
	fmt.Fprint(w, configured)
}

// doctorFlags are the flags of doctor that are no keys.
func doctorFlags() string {
	set := pflag.NewFlagSet("doctor", pflag.ContinueOnError)
	set.StringSliceP("bootstrap", "b", nil, "addresses of a cluster to check as a client")
	set.Bool("json", false, "print the report as JSON")
	(&cli.Connection{}).AddFlags(set)
	const form = "[=true|false]"
	return strings.ReplaceAll(set.FlagUsagesWrapped(90), form, strings.Repeat(" ", len(form)))
}
