// Package variables translates the environment variables of Kafka's images into the gateway's
// configuration. Each variable is used, refused, or named as ignored.
package variables

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Host is the container.
type Host struct {
	Name     string
	Files    fs.FS // its root directory
	OnVolume func(path string) bool
}

// translator collects the result of one translation.
type translator struct {
	env    *environment
	host   Host
	result container.Translation
	faults []string
}

// Translate reads the variables. keys has the gateway's key for each broker config that has one.
func Translate(environ []string, keys map[string]string, host Host) (container.Translation, error) {
	catalog, err := topicconfig.NewCatalog(nil)
	if err != nil {
		return container.Translation{}, err
	}
	t := &translator{env: newEnvironment(environ), host: host}
	t.refuseSecurity()
	t.refuseFiles()
	t.refuseSeveralBrokers()
	t.listeners()
	t.authorizer()
	t.storage()
	t.brokerConfigs(keys)
	t.topicDefaults(catalog)
	t.startupTopics()
	t.result.Ignored = t.env.ignored()
	if len(t.faults) > 0 {
		slices.Sort(t.faults)
		return container.Translation{}, errors.New(strings.Join(slices.Compact(t.faults), "\n"))
	}
	return t.result, nil
}

func (t *translator) set(key, value string, from variable) {
	t.result.Keys = append(t.result.Keys, from.gives(key, value))
}

func (t *translator) refuse(v variable, format string, args ...any) {
	t.faults = append(t.faults, v.name+": "+fmt.Sprintf(format, args...))
}

func (t *translator) number(v variable) int64 {
	n, err := strconv.ParseInt(v.value, 10, 64)
	if err != nil {
		t.refuse(v, "%q is not a whole number", v.value)
	}
	return n
}

// units are the last words of the settings that are times.
var units = map[string]time.Duration{"ms": time.Millisecond, "minutes": time.Minute, "hours": time.Hour}

func unitOf(setting string) time.Duration { return units[setting[strings.LastIndex(setting, ".")+1:]] }

// forever stands for the largest numbers of Kafka's settings, which overflow a time.Duration.
const forever = 100 * 365 * 24 * time.Hour

func (t *translator) duration(v variable) time.Duration {
	unit := unitOf(v.setting())
	return min(time.Duration(max(t.number(v), -1)), forever/unit) * unit
}

// brokerConfigs translates the broker settings that have an equivalent key in the gateway. It goes through them in
// alphabetical order, so node.id overrides broker.id.
func (t *translator) brokerConfigs(keys map[string]string) {
	for _, setting := range slices.Sorted(maps.Keys(keys)) {
		v := t.env.peek(setting)
		value := v.value
		switch {
		case !v.isSet(), setting == "broker.id" && value == "-1": // -1 asks for any ID
			continue
		case setting == "socket.request.max.bytes":
			defaults, size := server.DefaultConfig(), t.number(v)
			if size < int64(defaults.MaxFrameSize) {
				continue // the key limits responses too, so a lower value would fail clients that Kafka serves
			}
			if size+defaults.RequestMemory > defaults.MemoryBudget {
				t.set("memory_budget", fmt.Sprint(size+defaults.MemoryBudget), v)
			}
		case setting == "log.retention.check.interval.ms":
			value = max(t.duration(v), time.Second).String() // the store's minimum
		case setting == "group.min.session.timeout.ms":
			value = max(t.duration(v), time.Millisecond).String() // Kafka allows 0
		case setting == "connections.max.idle.ms" && value == "-1":
			value = forever.String()
		case unitOf(setting) != 0:
			value = t.duration(v).String()
		}
		t.set(keys[setting], value, t.env.take(setting))
	}
}

// topicDefaults translates settings such as log.retention.hours. The finest unit wins, as in Kafka.
func (t *translator) topicDefaults(catalog *topicconfig.Catalog) {
	for _, d := range catalog.Definitions() {
		if d.Broker == "" || d.Name == topicconfig.MaxMessageBytes { // max.message.bytes is translated by brokerConfigs
			continue
		}
		stem := strings.TrimSuffix(d.Broker, ".ms")
		v := t.env.take(d.Broker, stem+".minutes", stem+".hours")
		if !v.isSet() {
			continue
		}
		value := v.value
		if unit := unitOf(v.setting()).Milliseconds(); unit > 1 {
			count := min(max(t.number(v), -1), math.MaxInt32)
			value = fmt.Sprint(max(count*unit, -1)) // -1 is unlimited in every unit
		}
		if err := catalog.Validate(d.Name, value); err != nil {
			t.refuse(v, "%v", err)
		}
		t.result.TopicDefaults = append(t.result.TopicDefaults, v.gives(d.Name, value))
	}
}

var clusterID = regexp.MustCompile(`^[\w-]{22}$`)

// storage puts the data where the variables say, or else where a volume is mounted.
func (t *translator) storage() {
	v := t.env.take("log.dirs", "log.dir")
	dirs := v.items(",")
	if len(dirs) == 0 {
		dirs = append(slices.Clip(container.KafkaDirs), "/var/lib/kafka-gateway/data")
	}
	t.set("storage.dir", dirs[max(slices.IndexFunc(dirs, t.host.OnVolume), 0)], v)

	if id := t.env.peek("cluster.id", "kraft.cluster.id"); clusterID.MatchString(id.value) {
		t.result.ClusterID = t.env.take(id.setting()).gives("cluster.id", id.value)
	}
}

var topicItem = regexp.MustCompile(`^([^:]+)(?::([1-9]\d*)(?::([1-9]\d*)(?::([a-z,]*))?)?)?$`)

// startupTopics translates KAFKA_CREATE_TOPICS.
func (t *translator) startupTopics() {
	v := t.env.take("create.topics")
	separator := cmp.Or(t.env.take("create.topics.separator").value, ",")
	v.value = strings.ReplaceAll(v.value, "\n", separator)
	for _, item := range v.items(separator) {
		parts := topicItem.FindStringSubmatch(item)
		if parts == nil {
			t.refuse(v, "%q is not name:partitions:replicas, with an optional :cleanup-policy", item)
			continue
		}
		if cmp.Or(parts[3], "1") != "1" {
			t.refuse(v, severalBrokers)
		}
		section := "startup_topics." + strings.ReplaceAll(parts[1], ".", "+") // no topic's name has a plus
		t.set(section+".name", parts[1], v)
		t.set(section+".partitions", cmp.Or(parts[2], "0"), v)
		if policy := parts[4]; policy != "" {
			t.set(section+".configs", flowList("cleanup.policy="+policy), v)
		}
	}
}

// flowList returns the value of a key that is a list, in the form in which items may have commas.
func flowList(items ...string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = strconv.Quote(item)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
