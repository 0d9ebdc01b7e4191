package app

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/requests"
)

// tableOf returns the dispatch table of the gateway that the modules and the loaded configuration l
// make up. It builds the gateway without starting it, so it opens no listener and no file.
func tableOf(l loaded, modules []fx.Option) (*dispatch.Table, error) {
	var table *dispatch.Table
	_, err := l.build(zap.NewNop(), fx.Options(modules...), fx.Populate(&table))
	return table, err
}

// showAPIs lists the APIs that the gateway serves. The last column is the chain that a
// request passes through: the middleware, outermost first, and then the handler.
func showAPIs(w io.Writer, l loaded, modules []fx.Option) error {
	table, err := tableOf(l, modules)
	if err != nil {
		return err
	}
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(columns, "KEY\tNAME\tVERSIONS\tADVERTISED\tBAD REQUEST\tANSWERED BY")
	for _, spec := range table.Specs() {
		advertised := "no"
		if r := spec.Advertised(); !spec.IsHidden() {
			advertised = fmt.Sprintf("%d-%d", r.Min, r.Max)
		}
		// spec.Origin is the name of the handler's function.
		chain := append(slices.Clone(table.Chain(spec.Key)), spec.Origin)
		for i := range chain {
			chain[i] = shortName(chain[i])
		}
		fmt.Fprintf(columns, "%d\t%s\t%d-%d\t%s\t%s\t%s\n", spec.Key, protocol.APIName(spec.Key),
			spec.Min, spec.Max, advertised, spec.BadRequest, strings.Join(chain, " > "))
	}
	if table.Handler(kmsg.Produce.Int16()) != nil {
		fmt.Fprintf(columns, "\nProduce requests on a connection: %s\n", produceOverlap(table))
	}
	return columns.Flush()
}

// produceOverlap describes how many Produce requests a connection can have in flight, and why.
func produceOverlap(table *dispatch.Table) string {
	// serialBy names the middleware or replacement that limits a connection to one request at a time, if any does.
	switch overlaps, serialBy := table.Overlap(kmsg.Produce.Int16()); {
	case overlaps:
		return fmt.Sprintf("up to %d at once, or %d small ones with storage.sync and no plugin around Produce", handler.MaxOverlap, requests.MaxSharedSyncOverlap(1))
	case serialBy != "":
		return fmt.Sprintf("one at a time, because %s has not opted in to more", shortName(serialBy))
	}
	return "one at a time, because the handler, the backend or a backend decorator has not opted in to more"
}

// showChecks writes the authorization checks that the gateway's handlers declare, one row for each
// check of each API.
func showChecks(w io.Writer, l loaded, modules []fx.Option) error {
	table, err := tableOf(l, modules)
	if err != nil {
		return err
	}
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range checkRows(table) {
		fmt.Fprintln(columns, strings.Join(row, "\t"))
	}
	return columns.Flush()
}

// checkRows returns the table of checks, its header first.
func checkRows(table *dispatch.Table) [][]string {
	rows := [][]string{{"KEY", "NAME"}}
	for _, column := range handler.ChecksHeader {
		rows[0] = append(rows[0], strings.ToUpper(column))
	}
	for _, spec := range table.Specs() {
		key := []string{fmt.Sprint(spec.Key), protocol.APIName(spec.Key)}
		for _, c := range spec.Checks {
			rows = append(rows, slices.Concat(key, c.Row()))
		}
		if len(spec.Checks) == 0 {
			rows = append(rows, append(key, "none", "", "", ""))
		}
	}
	return rows
}

// shortName removes this module's import path from a function's name, and the suffix that Go gives
// to method values.
func shortName(origin string) string {
	return strings.TrimSuffix(strings.ReplaceAll(origin, "github.com/iggykafka/gateway/", ""), "-fm")
}
