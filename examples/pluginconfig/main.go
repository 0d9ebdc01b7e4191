// Command pluginconfig is a gateway with a plugin that has settings. The plugin adds an
// HMAC of each record's value as a header.
//
//	KAFKA_GATEWAY_PLUGINS__SIGN__KEY=0123456789abcdef go run . --plugins.sign.topics 'orders.*'
package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), sign) }

var sign = plugin.New("sign", pluginconfig.Section("sign", settings{Topics: []string{"*"}}), newFilter)

type settings struct {
	Topics []string `config:"topics" help:"The topics whose records are signed."`
	Key    string   `config:"key,secret" help:"The HMAC key, of at least 16 bytes."`
}

func (s settings) Validate() error {
	if len(s.Key) < 16 {
		return errors.New("key: must have at least 16 bytes")
	}
	return nil
}

func newFilter(s settings) plugin.Filter {
	return plugin.Filter{Topics: s.Topics, Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		mac := hmac.New(sha256.New, []byte(s.Key))
		mac.Write(r.Value)
		r.Headers = append(r.Headers, plugin.Header{Key: "signature", Value: mac.Sum(nil)})
		return nil
	}}
}
