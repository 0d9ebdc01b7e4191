// Command recordfilter is a gateway that masks a JSON field when records are fetched.
package main

import (
	"context"
	"encoding/json"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), mask) }

var mask = plugin.New("mask", plugin.Filter{Topics: []string{"customers*"}, Fetch: maskEmail})

func maskEmail(_ context.Context, call handler.Call, r *plugin.Record) (err error) {
	if r.Value == nil || call.Principal.Name == "support" {
		return nil
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(r.Value, &fields) != nil {
		return plugin.Reject("the value is not a JSON object") // it cannot be masked
	}
	if _, ok := fields["email"]; ok {
		fields["email"] = json.RawMessage(`"***"`)
		r.Value, err = json.Marshal(fields)
	}
	return err
}
