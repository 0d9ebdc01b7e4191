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

// rights are what commands take, by their names: Kafka's operations, and on what.
var rights = map[string]string{
	"topics list":       "DESCRIBE on each topic to show",
	"topics describe":   "DESCRIBE on the topic, and DESCRIBE_CONFIGS for its configs",
	"topics create":     "CREATE on the topic or on the cluster",
	"topics alter":      "ALTER_CONFIGS on the topic for --set and --unset, ALTER on it for --partitions",
	"topics delete":     "DESCRIBE and DELETE on the topic, or DELETE on the cluster",
	"topics trim":       "DELETE on the topic, and DESCRIBE on it without --partitions",
	"groups list":       "DESCRIBE on each group to show, or on the cluster",
	"groups describe":   "DESCRIBE on the group and on the topics that it reads",
	"groups reset":      "DESCRIBE on the group and on the topics, with --execute READ on both",
	"groups delete":     "DELETE on the group",
	"groups forget":     "DESCRIBE and DELETE on the group, and READ on the topics",
	"offsets list":      "DESCRIBE on each topic",
	"produce":           "WRITE on the topic",
	"consume":           "READ on the topics, and on the group with --group",
	"acls list":         "DESCRIBE on the cluster",
	"acls create":       "ALTER on the cluster",
	"acls delete":       "ALTER on the cluster",
	"users list":        "DESCRIBE on the cluster",
	"users create":      "ALTER on the cluster",
	"users update":      "ALTER on the cluster",
	"users delete":      "ALTER on the cluster",
	"migrate plan":      migrateReads,
	"migrate run":       migrateWrites,
	"migrate finish":    migrateWrites,
	"migrate promote":   "DESCRIBE_CONFIGS and ALTER_CONFIGS on the topics, READ and WRITE on the state topic, READ on the groups, and ALTER and ALTER_CONFIGS on the cluster",
	"migrate status":    migrateReads,
	"migrate verify":    migrateReads,
	"migrate translate": "READ on the state topic",
	"quotas list":       "DESCRIBE_CONFIGS on the cluster",
	"quotas alter":      "ALTER_CONFIGS on the cluster",

	"cluster describe":   "DESCRIBE on each topic to count",
	"cluster configs":    "DESCRIBE_CONFIGS on the cluster",
	"cluster alter":      "ALTER_CONFIGS on the cluster",
	"groups configs":     "DESCRIBE_CONFIGS on the group",
	"groups alter":       "ALTER_CONFIGS on the group",
	"topics move":        "DESCRIBE on the topic, and ALTER on the cluster",
	"topics accept-loss": "DESCRIBE on the topic, and ALTER on the cluster",

	"transactions list":     "DESCRIBE on each transactional ID to show",
	"transactions describe": "DESCRIBE on the transactional ID",
	"transactions abort":    "WRITE on the transactional ID",
}

// tableOfRights says where all rights are.
func (o *options) tableOfRights() string { return "(see " + o.program + " apis --acl)" }

// nameOf returns a command's words, without the program's.
func nameOf(c *cobra.Command) string { return command.Name(c) }

// refused adds to refusals, which name what was asked for, by which command, by whom,
// and what it takes: what is missing is a right of that user.
func (o *options) refused(c *cobra.Command, err error) error {
	hint := fmt.Sprintf("%s ran as %s; it needs %s %s", nameOf(c), o.connection.who(), rights[nameOf(c)], o.tableOfRights())
	if strings.Contains(escape.Error(err).Error(), "\n") {
		return errors.Join(err, errors.New(hint))
	}
	return fmt.Errorf("%w; %s", err, hint)
}

// annotated is a result with a note for standard error.
type annotated struct {
	result
	note string
}

// MarshalJSON returns the result alone.
func (a annotated) MarshalJSON() ([]byte, error) { return json.Marshal(a.result) }

// mention tells on standard error what a result does not show.
func (o *options) mention(w io.Writer, found result) {
	if n, ok := found.(annotated); ok {
		fmt.Fprintln(w, "kafka-gateway: note:", n.note)
	}
	if topics, _ := found.(topicsFull); topics.hidden() != nil {
		fmt.Fprintln(w, "kafka-gateway: note:", Printable(fmt.Sprintf("configs of %s are hidden without DESCRIBE_CONFIGS on the topic; the command ran as %s %s",
			list(topics.hidden()), o.connection.who(), o.tableOfRights())))
	}
}

// denied tells that the cluster refused something for want of a permission.
func denied(err error) bool {
	var code *kerr.Error
	return errors.As(plain(err), &code) && isDenial(code)
}

func isDenial(code *kerr.Error) bool { return strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED") }

// brief returns the code of a denial that nobody has said more about: its description
// only says the code again. Of other errors it reports false.
func brief(err error) (error, bool) {
	if auth, ok := err.(*kadm.AuthError); ok {
		err = auth.Err
	}
	code, ok := err.(*kerr.Error)
	if !ok || !isDenial(code) {
		return nil, false
	}
	return explained{code, ""}, true
}

// repeats tells whether the text with a denial says no more than its code, as
// "Authorization failed.", "Topic authorization failed." and the like.
func repeats(text string) bool {
	return strings.HasSuffix(strings.ToLower(strings.TrimRight(text, ".] ")), "authorization failed")
}
