package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// This file explains authorization failures to the user. It recognizes them, removes text that only
// repeats the error code, and adds the permissions that the command needs. It also prints notes
// about a result, such as that a missing permission hides part of it.

// requiredPermissions describes the ACL operations and resources that each command needs, by
// command name.
var requiredPermissions = map[string]string{
	"topics list":       "DESCRIBE on each topic to show, and on its groups for LAG",
	"topics describe":   "DESCRIBE on the topic, and DESCRIBE_CONFIGS for its configs",
	"topics create":     "CREATE on the topic or on the cluster",
	"topics alter":      "ALTER_CONFIGS on the topic for --set and --unset, ALTER on it for --partitions",
	"topics delete":     "DESCRIBE and DELETE on the topic, or DELETE on the cluster",
	"topics trim":       "DELETE on the topic, and DESCRIBE on it without --partitions",
	"groups list":       "DESCRIBE on each group to show, or on the cluster",
	"groups describe":   "DESCRIBE on the group and on the topics that it reads",
	"groups reset":      "DESCRIBE on the group and on the topics, with --execute READ on both",
	"groups failed":     "DESCRIBE on the group and on the topics",
	"groups retry":      "DESCRIBE on the group and on the topics, with --execute READ on both",
	"groups drop":       "DESCRIBE on the group and on the topics, with --execute READ on both",
	"groups delete":     "DELETE on the group",
	"groups forget":     "DESCRIBE and DELETE on the group, and READ on the topics",
	"clients list":      "DESCRIBE on the cluster, and on each topic to show",
	"offsets list":      "DESCRIBE on each topic",
	"produce":           "WRITE on the topic",
	"consume":           "READ on the topics, and on the group with --group",
	"rehearse":          "CREATE, WRITE, READ and DELETE on the topics, READ and DELETE on the groups, and WRITE on the transactional IDs that begin with --prefix",
	"acls list":         "DESCRIBE on the cluster",
	"acls create":       "ALTER on the cluster",
	"acls delete":       "ALTER on the cluster",
	"users list":        "DESCRIBE on the cluster",
	"users create":      "ALTER on the cluster",
	"users update":      "ALTER on the cluster",
	"users delete":      "ALTER on the cluster",
	"migrate accept":    "READ and WRITE on the state topic",
	"migrate adopt":     "DESCRIBE on the cluster, and READ and WRITE on the state topic",
	"migrate discard":   "DESCRIBE_CONFIGS and DELETE on the topics, and READ on the state topic",
	"migrate save":      migrateReads + "; on the target also CREATE on the topics that it lacks",
	"migrate plan":      migrateReads,
	"migrate run":       migrateWrites,
	"migrate finish":    migrateWrites,
	"migrate promote":   "DESCRIBE_CONFIGS and ALTER_CONFIGS on the topics, READ and WRITE on the state topic, READ on the groups, and ALTER and ALTER_CONFIGS on the cluster",
	"migrate status":    migrateReads,
	"migrate verify":    migrateReads,
	"migrate translate": "READ on the state topic",
	"quotas list":       "DESCRIBE_CONFIGS on the cluster",
	"quotas alter":      "ALTER_CONFIGS on the cluster",

	"cluster describe":    "DESCRIBE on each topic to count",
	"cluster can-restart": "DESCRIBE on the cluster",
	"cluster health":      "DESCRIBE on the cluster, the topics and the transactional IDs, and READ on topics with open transactions",
	"cluster unregister":  "ALTER on the cluster",
	"cluster configs":     "DESCRIBE_CONFIGS on the cluster",
	"cluster alter":       "ALTER_CONFIGS on the cluster",
	"groups configs":      "DESCRIBE_CONFIGS on the group",
	"groups alter":        "ALTER_CONFIGS on the group",
	"topics move":         "DESCRIBE on the topic, and ALTER on the cluster",
	"topics accept-loss":  "DESCRIBE on the topic, and ALTER on the cluster",

	"transactions list":     "DESCRIBE on each transactional ID to show",
	"transactions describe": "DESCRIBE on the transactional ID",
	"transactions abort":    "WRITE on the transactional ID",

	"schemas list":     schemasReads,
	"schemas get":      schemasReads,
	"schemas check":    schemasReads,
	"schemas create":   "WRITE on " + topicOfSubject,
	"schemas delete":   "DELETE on " + topicOfSubject,
	"schemas copy":     "READ, WRITE, DELETE and ALTER_CONFIGS on the topic _schemas and on the subjects' topics",
	"schemas skip-ids": "ALTER_CONFIGS on the topic _schemas",
}

const (
	schemasReads   = "READ on the topic _schemas"
	topicOfSubject = "the topic T for the subjects T-key and T-value, and otherwise on the topic _schemas"
)

// permissionsHint returns a hint that points the user to the command that lists each API's permissions.
func (o *options) permissionsHint() string { return "(see " + o.program + " apis --acl)" }

// nameOf returns a command's path without the program's name, as in "topics list".
func nameOf(c *cobra.Command) string { return command.Name(c) }

// explainDenial adds the command, the user and the required permissions to an authorization error.
// The error already names the resources.
func (o *options) explainDenial(c *cobra.Command, err error) error {
	hint := fmt.Sprintf("%s ran as %s; it needs %s %s", nameOf(c), o.connection.describeUser(), requiredPermissions[nameOf(c)], o.permissionsHint())
	// If err joins several errors, each on its own line, the hint gets its own line too.
	if strings.Contains(escape.Error(err).Error(), "\n") {
		return errors.Join(err, errors.New(hint))
	}
	return fmt.Errorf("%w; %s", err, hint)
}

// resultWithNote is a result with a note for standard error.
type resultWithNote struct {
	result
	note string
}

// MarshalJSON encodes the result without the note.
func (r resultWithNote) MarshalJSON() ([]byte, error) { return json.Marshal(r.result) }

// resultWithWarning is a result with a warning for standard error.
type resultWithWarning resultWithNote

// MarshalJSON encodes the result without the warning.
func (r resultWithWarning) MarshalJSON() ([]byte, error) { return json.Marshal(r.result) }

// withWarning adds a warning to a result, unless the warning is empty.
func withWarning(r result, warning string) result {
	if warning == "" {
		return r
	}
	return resultWithWarning{r, warning}
}

func printWarning(w io.Writer, warning string) {
	fmt.Fprintln(w, "kafka-gateway: warning:", Printable(warning))
}

// printNotes writes the notes about a result, such as what it omits, to w.
func (o *options) printNotes(w io.Writer, output result) {
	if n, ok := output.(resultWithNote); ok {
		o.printNotes(w, n.result)
		fmt.Fprintln(w, "kafka-gateway: note:", n.note)
	}
	if n, ok := output.(resultWithWarning); ok {
		printWarning(w, n.note)
	}
	if topics, _ := output.(topicDetailsList); topics.withHiddenConfigs() != nil {
		fmt.Fprintln(w, "kafka-gateway: note:", Printable(fmt.Sprintf("configs of %s are hidden without DESCRIBE_CONFIGS on the topic; the command ran as %s %s",
			list(topics.withHiddenConfigs()), o.connection.describeUser(), o.permissionsHint())))
	}
}

// denied reports whether an error is an authorization failure.
func denied(err error) bool {
	var code *kerr.Error
	return errors.As(simplifyError(err), &code) && isDenial(code)
}

// isDenial reports whether an error code is one of Kafka's authorization failures.
func isDenial(code *kerr.Error) bool { return strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED") }

// withoutGenericText removes the generic description, which only repeats the code, from an
// authorization error. It returns false for any other error, and for one that is wrapped in
// anything but a kadm.AuthError.
func withoutGenericText(err error) (error, bool) {
	if auth, ok := err.(*kadm.AuthError); ok {
		err = auth.Err
	}
	code, ok := err.(*kerr.Error)
	if !ok || !isDenial(code) {
		return nil, false
	}
	return explainedError{code, ""}, true
}

// onlyRepeatsCode reports whether the message of an authorization error adds nothing to its code,
// like "Authorization failed." or "Topic authorization failed."
func onlyRepeatsCode(text string) bool {
	return strings.HasSuffix(strings.ToLower(strings.TrimRight(text, ".] ")), "authorization failed")
}
