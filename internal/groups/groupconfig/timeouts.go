package groupconfig

import (
	"strconv"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// Timeouts stands for the session timeout and the heartbeat interval of one type of group.
// For all types, the defaults are groups.consumer_session_timeout and
// groups.consumer_heartbeat_interval. The ranges are Kafka's, widened to include them.
type Timeouts string

// The timeouts of each type of group.
const (
	ConsumerTimeouts Timeouts = "consumer"
	ShareTimeouts    Timeouts = "share"
	StreamsTimeouts  Timeouts = "streams"
)

var allTimeouts = []Timeouts{ConsumerTimeouts, ShareTimeouts, StreamsTimeouts}

// timeoutLimits returns Kafka's ranges in ms, widened to include the gateway's defaults.
func timeoutLimits(cfg coordinator.Config) (session, heartbeat limits) {
	s, h := cfg.ConsumerSessionTimeout.Milliseconds(), cfg.ConsumerHeartbeatInterval.Milliseconds()
	return limits{1, min(s, 45_000), max(s, 60_000)}, limits{1, min(h, 5000), max(h, 15_000)}
}

func (t Timeouts) keys(cfg coordinator.Config) (session, heartbeat Key[time.Duration]) {
	cfg = cfg.WithDefaults()
	s, h := timeoutLimits(cfg)
	return millis(string(t)+".session.timeout.ms", "Time without a heartbeat after which a member is removed.", cfg.ConsumerSessionTimeout.Milliseconds(), s),
		millis(string(t)+".heartbeat.interval.ms", "Time between the heartbeats of a member.", cfg.ConsumerHeartbeatInterval.Milliseconds(), h)
}

// In returns the timeouts that are set on a group, and 0 for one that is not. It ignores
// both if they have become invalid because the gateway's defaults changed.
func (t Timeouts) In(v Values, cfg coordinator.Config) (session, heartbeat time.Duration) {
	if len(v) == 0 {
		return 0, 0
	}
	s, h := t.keys(cfg)
	set := func(k Key[time.Duration]) (d time.Duration, err error) {
		if text, ok := v[k.Name]; ok {
			d, err = k.parse(text)
		}
		return d, err
	}
	session, sessionErr := set(s)
	heartbeat, heartbeatErr := set(h)
	if sessionErr != nil || heartbeatErr != nil || s.In(v) <= h.In(v) {
		return 0, 0
	}
	return session, heartbeat
}

// TimeoutLimits returns the ranges of a type's timeouts, as Kafka's broker configs.
func TimeoutLimits(t Timeouts, cfg coordinator.Config) map[string]string {
	session, heartbeat := timeoutLimits(cfg.WithDefaults())
	prefix := "group." + string(t)
	return map[string]string{
		prefix + ".min.heartbeat.interval.ms": strconv.FormatInt(heartbeat.low, 10),
		prefix + ".max.heartbeat.interval.ms": strconv.FormatInt(heartbeat.high, 10),
		prefix + ".min.session.timeout.ms":    strconv.FormatInt(session.low, 10),
		prefix + ".max.session.timeout.ms":    strconv.FormatInt(session.high, 10),
	}
}

// ConsumerAssignmentInterval applies to groups with the consumer protocol.
var ConsumerAssignmentInterval = assignmentInterval("consumer")

var consumerDefinitions = []Definition{ConsumerAssignmentInterval.Definition, assignorOffload("consumer").Definition}

// assignmentInterval and assignorOffload return the two configs of a type's assignor.
func assignmentInterval(groupType string) Key[time.Duration] {
	return millis(groupType+".assignment.interval.ms", "Minimum time between two target assignments.", 0, limits{0, 0, 15_000})
}

func assignorOffload(groupType string) Key[bool] {
	return boolean(groupType+".assignor.offload.enable", "Has no effect: an assignor never delays other groups.", true)
}
