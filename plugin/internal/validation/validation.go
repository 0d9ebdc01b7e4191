// Package validation has what the plugins jsonschema and schemaregistry share.
package validation

import (
	"errors"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/plugin"
)

// Excluded returns the patterns of the topics that are not validated: the given ones, and those whose validation
// would stop a schema registry or a migration.
func Excluded(topics []string) []string {
	return slices.Concat(topics, []string{"_schemas", "__kafka_gateway_*"})
}

// Reject rejects a record because of err. Unlike the arguments of plugin.Reject, err appears in the log. So it must
// not quote the record's value, except inside a *jsondoc.Error, which is logged without the value.
func Reject(err error) error { return plugin.Reject("%v", reason{err}) }

// Withhold is like Reject, but the producer gets the text substitute, and only the log has err.
func Withhold(err error, substitute string) error {
	return plugin.Reject("%v", withheld{reason{err}, substitute})
}

// withheld is a reason whose text for the producer is replaced.
type withheld struct {
	reason
	substitute string
}

func (w withheld) Error() string { return w.substitute }

// reason is an error that plugin.Reject may log, because it has the method SafeForLog.
type reason struct{ error }

func (r reason) SafeForLog() string {
	if quoting, ok := errors.AsType[*jsondoc.Error](r.error); ok {
		return strings.Replace(r.Error(), quoting.Text, quoting.WithoutValue, 1)
	}
	return r.Error()
}
