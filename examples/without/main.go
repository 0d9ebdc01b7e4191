// Command without is a gateway on which nobody can delete topics. It omits the
// DeleteTopics handler (20), so ApiVersions does not advertise that API.
package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
)

func main() { app.Main(gateway.Plugins(gateway.Without(kmsg.DeleteTopics))) }
