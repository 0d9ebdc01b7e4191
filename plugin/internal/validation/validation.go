// Package validation has what the plugins jsonschema and schemaregistry share.
package validation

import (
	"errors"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/plugin"
)

// Excluded adds the topics whose validation would stop a schema registry or a migration.
func Excluded(topics []string) []string {
	return slices.Concat(topics, []string{"_schemas", "__kafka_gateway_*"})
}

// Reject rejects a record, and lets the log show why. Of err, only a *jsondoc.Error may quote the value.
func Reject(err error) error { return plugin.Reject("%v", reason{err}) }

// Withhold is Reject for a reason that only the log may have. The producer gets the substitute.
func Withhold(err error, substitute string) error {
	return plugin.Reject("%v", withheld{reason{err}, substitute})
}

type withheld struct {
	reason
	substitute string
}

func (w withheld) Error() string { return w.substitute }

type reason struct{ error }

func (r reason) SafeForLog() string {
	if quoting, ok := errors.AsType[*jsondoc.Error](r.error); ok {
		return strings.Replace(r.Error(), quoting.Text, quoting.WithoutValue, 1)
	}
	return r.Error()
}
