package cli_test

import (
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestProduceWarnsOfExpiredRecords(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	input := fmt.Sprintf(`{"key":"k","value":"v","timestamp":%d}`, time.Now().Add(-2*time.Hour).UnixMilli())
	for i, c := range []struct{ configs, want string }{
		{"retention.ms=1h", "older than the topic's retention.ms"}, {"retention.ms=3h", "^$"}, {"retention.ms=-1", "^$"},
		{"retention.ms=1h --set cleanup.policy=compact", "^$"}, {"retention.ms=1h --set message.timestamp.type=LogAppendTime", "^$"},
	} {
		topic := fmt.Sprintf("t%d -b %s ", i, addr)
		mustExecute(t, "topics create "+topic+"--set "+c.configs)
		warnings, err := produce(t, input, topic+"-f json")
		require.NoError(t, err)
		require.Regexp(t, c.want, warnings, c.configs)
	}
}

func TestProduceRefusesLinesWithoutALineEndInTheFormat(t *testing.T) {
	t.Parallel()
	topic := "t -b " + gatewaytest.Start(t)
	mustExecute(t, "topics create -p 1 "+topic)
	_, err := produce(t, "a:1\nb:2\n", topic+" -f %k:%v")
	require.ErrorContains(t, err, `write '%k:%v\n'`)
	for _, c := range [][2]string{{"a:1", "%k:%v"}, {"2\n3", "%v"}, {"a:4\n5;", "%k:%v;"}} {
		_, err := produce(t, c[0], topic+" -f "+c[1])
		require.NoError(t, err, c)
	}
	require.Equal(t, "1|2\n3|4\n5|", mustExecute(t, "consume -o :end -f %v| "+topic))
}

func TestAdviceForACertificateWithoutHostNames(t *testing.T) {
	t.Parallel()
	require.Contains(t, cli.Advice(x509.HostnameError{Certificate: &x509.Certificate{}}), "subjectAltName")
	require.Contains(t, cli.Advice(x509.HostnameError{Certificate: &x509.Certificate{DNSNames: []string{"other"}}}), "use a host name")
}
