package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf16"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// result is the output of a command. With --json, the value itself is encoded. Otherwise it writes
// itself as a table.
type result interface {
	table(t *table)
}

// table holds rows of cells, including the header rows.
type table struct{ rows [][]string }

// row adds a row. It escapes control characters, and shows an empty cell as "-".
func (t *table) row(cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = cmp.Or(printableMessage(fmt.Sprint(cell)), "-")
	}
	t.rows = append(t.rows, row)
}

// gap adds an empty line.
func (t *table) gap() { t.rows = append(t.rows, nil) }

func (o *options) print(w io.Writer, output result) error {
	if o.json {
		return WriteJSON(w, output)
	}
	var t table
	output.table(&t)
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range t.rows {
		fmt.Fprintln(columns, strings.Join(row, "\t"))
	}
	return columns.Flush()
}

// Printable escapes the characters that would move a terminal's cursor, change its
// colours or reverse the direction of a line, as in \x1b or \u202e. The output may contain
// such characters, because names come from other clients and error messages from servers.
func Printable(text string) string { return escape.Text(text) }

// printableMessage is [Printable] for a message, which may quote an error. It also replaces outdated names of
// Kafka's errors, so it must not be used for the contents of records.
func printableMessage(text string) string { return Printable(protocol.WithCurrentErrorNames(text)) }

// WriteJSON writes a value as indented JSON. Control and invisible characters are written as JSON
// escapes, which does not change the decoded value.
func WriteJSON(w io.Writer, value any) error { return writeJSON(w, value, "  ") }

// writeJSON is WriteJSON with the given indentation. It writes a single line if indent is empty.
func writeJSON(w io.Writer, value any, indent string) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", indent)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	var out bytes.Buffer
	for _, r := range text.String() { // characters that need escaping occur only inside JSON strings
		if r == '\n' || unicode.IsGraphic(r) {
			out.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&out, `\u%04x`, unit)
		}
	}
	_, err := out.WriteTo(w)
	return err
}

// changeReport is the result of a command that changes resources, with one entry for each resource.
type changeReport []change

// change is the outcome for one resource.
type change struct {
	Name   string `json:"name"`
	Result string `json:"result"`
	Error  string `json:"error,omitempty"`
	err    error
}

// add adds the outcome for a resource: result if err is nil, and otherwise a failure.
func (report *changeReport) add(name, result string, err error) {
	c := change{Name: name, Result: result}
	if err = simplifyError(err); err != nil {
		c.Result, c.Error, c.err = "failed", protocol.WithCurrentErrorNames(err.Error()), err
	}
	*report = append(*report, c)
}

// table shows the changes that succeeded. The command's error reports the others.
func (report changeReport) table(t *table) {
	for _, c := range report {
		if c.Error == "" {
			t.row(c.Name, c.Result)
		}
	}
}

// resultAndErrors returns the changes sorted by name, and the joined errors of those that failed.
func (report changeReport) resultAndErrors() (result, error) {
	slices.SortStableFunc(report, func(a, b change) int { return strings.Compare(a.Name, b.Name) })
	var failures error
	for _, c := range report {
		if c.err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", c.Name, c.err))
		}
	}
	return report, failures
}

// withMessage combines a Kafka error code with the response's error message, if that adds
// information.
func withMessage(err error, text string) error {
	var code *kerr.Error
	if !errors.As(err, &code) || text == "" || text == code.Description || isDenial(code) && onlyRepeatsCode(text) {
		return simplifyError(err)
	}
	return explainedError{code, text}
}

// explainedError is a Kafka error code whose generic description is replaced by text, which may be
// empty.
type explainedError struct {
	code *kerr.Error
	text string
}

func (e explainedError) Error() string {
	if e.text == "" {
		return protocol.ErrorName(e.code)
	}
	return fmt.Sprintf("%s: %s", protocol.ErrorName(e.code), e.text)
}

func (e explainedError) Unwrap() error { return e.code }

// simplifyError removes the client library's wrapping from an error, and rewords some errors for the
// user.
func simplifyError(err error) error {
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) && len(shards.Errs) == 1 {
		err = shards.Errs[0].Err
	}
	if short, ok := withoutGenericText(err); ok {
		return short
	}
	var op *net.OpError
	switch {
	case errors.As(err, &op):
		return op.Err
	case errors.Is(err, io.EOF), errors.Is(err, os.ErrDeadlineExceeded):
		return errClosed
	case err != nil && strings.Contains(err.Error(), "broker is too old"):
		return errors.New("this cluster does not serve the request that the command needs")
	}
	return err
}

// requireNames returns an argument check that requires at least one name, and rejects empty ones.
// what is the kind of name, such as "topic", for the error message.
func requireNames(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return UsageError{fmt.Errorf("%s needs the name of a %s", nameOf(c), what)}
		}
		if slices.Contains(args, "") {
			return UsageError{errors.New("a name must not be empty")}
		}
		return nil
	}
}

// requireOneName returns an argument check that requires exactly one name.
func requireOneName(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if err := requireNames(what)(c, args); err != nil {
			return err
		}
		if len(args) > 1 {
			return UsageError{fmt.Errorf("%s takes one %s, not %q too", nameOf(c), what, args[1])}
		}
		return nil
	}
}

// none is the argument check of a command that takes no arguments.
func none(c *cobra.Command, args []string) error { return command.NoArgs(c, args) }

// family returns a command that only holds subcommands.
func family(use, short string, members ...*cobra.Command) *cobra.Command {
	return command.Family(use, short, members...)
}

// orEmpty returns the value of a nullable string, or "" if it is null.
func orEmpty(text *string) string { return *cmp.Or(text, new("")) }
