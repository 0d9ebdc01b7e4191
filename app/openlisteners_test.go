package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// loadSettings loads words of the form KEY=VALUE. It returns those that begin with KAFKA_ as the environment.
func loadSettings(t *testing.T, settings string) (l loaded, environ []string) {
	t.Helper()
	flags := map[string]string{}
	for setting := range strings.FieldsSeq(settings) {
		if strings.HasPrefix(setting, "KAFKA_") {
			environ = append(environ, setting)
			continue
		}
		name, value, _ := strings.Cut(setting, "=")
		flags[name] = value
	}
	l, err := load("", nil, flags)
	require.NoError(t, err, settings)
	return l, environ
}

func TestHalfSecuredListenerIsRefused(t *testing.T) {
	t.Parallel()
	const (
		oauth = "sasl.oauthbearer.jwks=https://issuer/keys sasl.oauthbearer.expected_issuer=issuer sasl.oauthbearer.expected_audience=kafka "
		ca    = "tls.certificate=tls.crt tls.client_ca=ca.crt "
		more  = "listeners.more.listen=10.0.0.1:1 listeners.more.protocol=SSL "
		two   = "KAFKA_LISTENERS=IN://:9092,OUT://:9093,CONTROLLER://:9094 KAFKA_SASL_ENABLED_MECHANISMS=PLAIN "
		known = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,"
	)
	for settings, refusal := range map[string]string{
		oauth:                        `"protocol: PLAINTEXT"`,
		oauth + "protocol=PLAINTEXT": "",

		"sasl.mechanisms=PLAIN":                                     "although sasl.mechanisms is set",
		"sasl.max_reauth=7h":                                        "although sasl.max_reauth is set",
		"sasl.mechanisms=PLAIN protocol=PLAINTEXT":                  "",
		"sasl.mechanisms=PLAIN listen=127.0.0.1:9092":               "",
		"sasl.iggy.timeout=" + defaultValues()["sasl.iggy.timeout"]: "",
		"dev=true": "",

		ca:                                       `"protocol: SSL"`,
		ca + "protocol=SSL":                      `"tls.client_auth: required"`,
		ca + "protocol=SSL tls.client_auth=none": "",
		ca + "protocol=SASL_SSL":                 "",
		ca + "protocol=SASL_SSL " + more:         `"listeners.more.client_auth: required"`,
		ca + "protocol=SSL " + more + "listeners.more.client_auth=required": "",

		"KAFKA_LISTENERS=SASL_PLAINTEXT://:9092":                         "although KAFKA_LISTENERS",
		"KAFKA_CFG_ADVERTISED_LISTENERS=sasl_ssl://kafka:19092":          "although KAFKA_CFG_ADVERTISED_LISTENERS",
		"KAFKA_LISTENERS=OUT://:9092 " + known + "OUT:SASL_SSL":          "although KAFKA_LISTENERS",
		"KAFKA_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG=secret":          "although KAFKA_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG,",
		"KAFKA_SSL_CLIENT_AUTH=required":                                 "although KAFKA_SSL_CLIENT_AUTH",
		"KAFKA_SASL_ENABLED_MECHANISMS=PLAIN protocol=PLAINTEXT":         "",
		"KAFKA_SASL_ENABLED_MECHANISMS= KAFKA_SASL_JAAS_CONFIG=client":   "",
		"KAFKA_LISTENERS=SASL_SSL://:9092 listen=127.0.0.1:9092":         "",
		"KAFKA_LISTENERS=PLAINTEXT://:9092 " + known:                     "",
		"KAFKA_LISTENERS=SASL_IN://:9092 " + known + "SASL_IN:PLAINTEXT": "",

		two + known + "IN:SASL_SSL,OUT:PLAINTEXT":                    `"protocol: PLAINTEXT"`,
		two + known + "IN:PLAINTEXT,OUT:SASL_SSL":                    "",
		two + known + "IN:PLAINTEXT,OUT:SASL_SSL listen=10.0.0.1:1":  `"protocol: PLAINTEXT"`,
		two + known + "IN:PLAINTEXT,OUT:PLAINTEXT listen=10.0.0.1:1": "",
		oauth + two + known + "IN:PLAINTEXT,OUT:SASL_SSL":            "",
	} {
		l, environ := loadSettings(t, "listen=0.0.0.0:9092 advertise=kafka "+settings)
		if refusal == "" {
			assert.NoError(t, l.checkOpenListeners(environ), settings)
			continue
		}
		assert.ErrorContains(t, l.checkOpenListeners(environ), refusal, settings)
	}
}
