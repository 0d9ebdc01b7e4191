package app

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/server"
)

// kafkaSecurity is what the variables of a Kafka container say about authentication.
type kafkaSecurity struct {
	// asksForLogin names a variable with which Kafka would authenticate clients. It is empty if there is none.
	asksForLogin string
	// listeners are those for clients, from KAFKA_LISTENERS or else from KAFKA_ADVERTISED_LISTENERS.
	listeners []kafkaListener
}

type kafkaListener struct {
	port string
	// plaintext is true if the protocol map gives the listener the protocol PLAINTEXT.
	plaintext bool
}

var (
	// loginSetting matches a broker's SETTING=VALUE that serves authentication. It matches no setting of a client, because
	// applications often share their variables with the broker.
	loginSetting = regexp.MustCompile(`^(listener\.name\..*\.)?(sasl\.enabled\.mechanisms=.|ssl\.client\.auth=(?i:required))|` +
		`^(listener\.name\..*\.sasl\.jaas\.config|client\.users|sasl\.oauthbearer\.jwks\.endpoint\.url)=.`)
	listenerItem = regexp.MustCompile(`([\w-]+)://[^,]*:(\d+)`)
	protocolItem = regexp.MustCompile(`([\w-]+)\s*:\s*(\w+)`)
)

// readKafkaSecurity skips what it cannot parse. The development image reports that, and other programs ignore the variables.
func readKafkaSecurity(environ []string) (k kafkaSecurity) {
	names, values := map[string]string{}, map[string]string{} // by setting
	for _, variable := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(variable, "=")
		setting, found := kafkaSetting(variable)
		if !found || value == "" {
			continue
		}
		names[setting], values[setting] = name, strings.ToUpper(value)
		if loginSetting.MatchString(setting + "=" + value) {
			k.asksForLogin = name
		}
	}
	protocols := map[string]string{}
	for _, item := range protocolItem.FindAllStringSubmatch(values["listener.security.protocol.map"], -1) {
		protocols[item[1]] = item[2]
	}
	controllers := append(strings.Split(values["controller.listener.names"], ","), "CONTROLLER")
	setting := "listeners"
	if values[setting] == "" {
		setting = "advertised.listeners"
	}
	for _, item := range listenerItem.FindAllStringSubmatch(values[setting], -1) {
		name, port := item[1], item[2]
		if slices.Contains(controllers, name) {
			continue
		}
		k.listeners = append(k.listeners, kafkaListener{port: port, plaintext: protocols[name] == server.Plaintext})
		if strings.HasPrefix(cmp.Or(protocols[name], name), "SASL_") {
			k.asksForLogin = names[setting]
		}
	}
	return k
}

// callsPlaintext reports whether the protocol map leaves an address of the gateway open. Kafka's listener on the same
// port decides that. If there is none, all of Kafka's listeners must be PLAINTEXT.
func (k kafkaSecurity) callsPlaintext(listen string) bool {
	_, port, _ := net.SplitHostPort(listen) // empty after an error
	if i := slices.IndexFunc(k.listeners, func(n kafkaListener) bool { return n.port == port }); i >= 0 {
		return k.listeners[i].plaintext
	}
	return len(k.listeners) > 0 && !slices.ContainsFunc(k.listeners, func(n kafkaListener) bool { return !n.plaintext })
}
