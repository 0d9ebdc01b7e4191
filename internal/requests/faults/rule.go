package faults

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// everyAPI is the API of a rule that selects the requests of all APIs.
const everyAPI = "*"

// Rule selects requests, and says what happens to them. gatewaytest.Fault documents the fields.
type Rule struct {
	API       string `json:"api"`
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"`
	Group     string `json:"group,omitempty"`
	ClientID  string `json:"client_id,omitempty"`

	Skip  int `json:"skip,omitempty"`
	Times int `json:"times,omitempty"`

	Error string   `json:"error,omitempty"`
	Delay Duration `json:"delay,omitempty"`
	Close bool     `json:"close,omitempty"`
	After bool     `json:"after,omitempty"`
}

// Duration is written in JSON as it is in the configuration, such as "500ms".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) {
	return []byte(parse.FormatDuration(time.Duration(d))), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := parse.Duration(string(text))
	*d = Duration(parsed)
	return err
}

// compile checks a rule against the APIs that a gateway serves, and looks up the names in it.
func (r Rule) compile(served *dispatch.Table) (*AcceptedRule, error) {
	if r.Partition != nil {
		r.Partition = new(*r.Partition) // the caller may reuse its variable
	}
	if r.API == everyAPI {
		if r.Topic != "" || r.Group != "" || r.Error != "" {
			return nil, errors.New("api: a rule for every API can only close or delay; name one API to use topic, group or error")
		}
		return &AcceptedRule{rule: r, cleared: make(chan struct{})}, r.checkFields()
	}
	key, err := findAPI(served, r.API)
	if err != nil {
		return nil, err
	}
	r.API = protocol.APIName(key)
	if err := cmp.Or(r.checkAPI(served.Handler(key).NewRequest()), r.checkFields()); err != nil {
		return nil, err
	}
	added := &AcceptedRule{rule: r, key: key, cleared: make(chan struct{})}
	if r.Error != "" {
		added.code, err = findError(r.Error)
	}
	return added, err
}

// checkAPI refuses the fields that do not apply to the API of req.
func (r Rule) checkAPI(req kmsg.Request) error {
	switch {
	case r.Topic != "" && !failsByTopic(req):
		return fmt.Errorf("topic: a rule for %s cannot select a topic; one for Produce, Fetch, ListOffsets, OffsetCommit or Metadata can", r.API)
	case r.Partition != nil && req.Key() == kmsg.Metadata.Int16():
		return errors.New("partition: a Metadata request names no partition")
	case r.Group != "" && !hasGroups(req):
		return fmt.Errorf("group: a %s request names no group; select the client by its client ID", r.API)
	case r.Error != "" && r.After && req.Key() != kmsg.Produce.Int16():
		return errors.New("after: except for Produce, a request that gets an error is not applied; use it with delay or close")
	}
	return nil
}

// checkFields refuses what is wrong for any API.
func (r Rule) checkFields() error {
	switch {
	case r.Topic != "" && topicname.Check(r.Topic) != nil:
		return fmt.Errorf("topic: no topic can have the name %q", r.Topic)
	case r.Partition != nil && r.Topic == "":
		return errors.New("partition: the rule needs a topic too")
	case r.Skip < 0 || r.Times < 0 || r.Delay < 0 || r.Partition != nil && *r.Partition < 0:
		return errors.New("partition, skip, times and delay must not be negative")
	case r.Error == "" && r.Delay == 0 && !r.Close:
		return errors.New("the rule does nothing: set error, delay or close")
	case r.Error != "" && r.Close:
		return errors.New("a closed connection carries no error: set either error or close")
	}
	return nil
}

// findAPI ignores case, because Kafka writes InitProducerId where kmsg writes InitProducerID.
func findAPI(served *dispatch.Table, name string) (key int16, err error) {
	for _, spec := range served.Specs() {
		if strings.EqualFold(protocol.APIName(spec.Key), name) {
			return spec.Key, nil
		}
	}
	return 0, fmt.Errorf("api: the gateway serves no API named %q; use a name from \"kafka-gateway apis\", such as Produce", name)
}

// findError accepts the current and the former name of an error.
func findError(name string) (*kerr.Error, error) {
	wanted := protocol.WithCurrentErrorNames(strings.ToUpper(name))
	for code := int16(-1); code <= math.MaxUint8; code++ { // kerr has no list of its errors
		if known := kerr.TypedErrorForCode(code); known != nil && protocol.ErrorName(known) == wanted {
			return known, nil
		}
	}
	return nil, fmt.Errorf("error: Kafka has no error named %q; use a name such as NOT_LEADER_OR_FOLLOWER", name)
}
