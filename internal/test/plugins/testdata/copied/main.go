package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"example.com/mine/describegroups"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
)

func main() { app.Main(gateway.Plugins(gateway.Without(kmsg.DescribeGroups)), describegroups.Module) }
