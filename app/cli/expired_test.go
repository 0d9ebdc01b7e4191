package cli_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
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

func TestProduceWarnsOfADefaultRetentionOnlyOnKafka(t *testing.T) {
	t.Parallel()
	hasKafkasTraits := plugin.New("kafka", plugin.Around(func(
		ctx context.Context, _ handler.Call, _ *kmsg.DescribeConfigsRequest, next plugin.Next[*kmsg.DescribeConfigsResponse],
	) (*kmsg.DescribeConfigsResponse, error) {
		resp, err := next(ctx)
		if err == nil {
			first := &resp.Resources[0]
			first.Configs = append(first.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: "num.network.threads", Value: new("3")})
		}
		return resp, err
	}))
	warnings := func(addr string) string {
		text, err := produce(t, `{"value":"v","timestamp":1600000000000}`, "t -f json -b "+addr)
		require.NoError(t, err)
		return text
	}
	gateway, kafka := gatewaytest.Start(t), gatewaytest.Start(t, hasKafkasTraits)
	mustExecute(t, "topics create t -b "+gateway)
	mustExecute(t, "topics create t -b "+kafka)
	require.Empty(t, warnings(gateway))
	require.Contains(t, warnings(kafka), "may be deleted soon")
	mustExecute(t, "cluster alter --set log.retention.ms=604800000 -b "+gateway)
	require.Empty(t, warnings(gateway))
	mustExecute(t, "topics alter t --set retention.ms=30d -b "+gateway)
	require.Contains(t, warnings(gateway), "may be deleted in a week")
}

func TestProduceRefusesLinesWithoutALineEndInTheFormat(t *testing.T) {
	t.Parallel()
	topic := "t -b " + gatewaytest.Start(t)
	mustExecute(t, "topics create -p 1 "+topic)
	_, err := produce(t, "a:1\nb:2\n", topic+" -f %k:%v")
	require.ErrorContains(t, err, `write '%k:%v\n'`)
	for _, c := range [][2]string{
		{"a:1\rb:2\r", "%k:%v"}, {"a\t1\nb\t2\n", `%k\x09%v`}, {"a\\1\nb\\2\n", `%k\\%v`}, {"a\n1\nb\n2\n", `%k\n%v`},
		{"{}1\n{}2\n", "%k{json}%v"}, {"x=y;1\nx=y;2\n", "%H{1}%h{%k=%v;}%v"},
	} {
		_, err := produce(t, c[0], topic+" -f "+c[1])
		require.ErrorContains(t, err, "does not end a record", c)
	}
	for _, c := range [][2]string{
		{"a:1", "%k:%v"}, {"2\n3", "%v"}, {"a:4\n5;", "%k:%v;"}, {"a:6\r\n", "%k:%v"}, {"a\n7", `%k\n%v`}, {"a:[\n\n]", "%k:%v{json}"}, {"3:8\n9", "%V:%v"},
	} {
		_, err := produce(t, c[0], topic+" -f "+c[1])
		require.NoError(t, err, c)
	}
	require.Equal(t, "1|2\n3|4\n5|6\r\n|7|[]|8\n9|", mustExecute(t, "consume -o :end -f %v| "+topic))
}

func TestAdviceForACertificateWithoutHostNames(t *testing.T) {
	t.Parallel()
	require.Contains(t, cli.Advice(x509.HostnameError{Certificate: &x509.Certificate{}}), "subjectAltName")
	require.Contains(t, cli.Advice(x509.HostnameError{Certificate: &x509.Certificate{DNSNames: []string{"other"}}}), "use a host name")
}
