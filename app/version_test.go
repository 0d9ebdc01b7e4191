package app

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/iggykafka/gateway/internal/program/release"
)

func TestVersionNamesGatewayAndCustomBinary(t *testing.T) {
	t.Parallel()
	custom := func(replace *debug.Module) debug.BuildInfo {
		return debug.BuildInfo{
			Main: debug.Module{Path: "example.com/mine", Version: "v7.0.0"},
			Deps: []*debug.Module{{Path: "go.uber.org/fx", Version: "v1.24.0"}, {Path: release.Module, Version: "v0.3.0", Replace: replace}},
		}
	}
	const devel = "kafka-gateway v" + release.Next + "+devel"
	for want, info := range map[string]debug.BuildInfo{
		"kafka-gateway v0.3.0\ngo1.26\n":                                 {Main: debug.Module{Path: release.Module, Version: "v0.3.0"}},
		devel + ".1d88d230\ngo1.26\n":                                    {Main: debug.Module{Path: release.Module, Version: "v0.0.0-20270105120000-1d88d2308abc+dirty"}},
		devel + ".e1d83055\ngo1.26\n":                                    {Main: debug.Module{Path: release.Module, Version: "v1.0.0-rc.9.0.20270105120000-e1d830550abc"}},
		devel + "\ngo1.26\n":                                             {},
		"kafka-gateway v0.3.0\ngo1.26\nmodule example.com/mine v7.0.0\n": custom(nil),
		"kafka-gateway v0.3.1\ngo1.26\nmodule example.com/mine v7.0.0\n": custom(&debug.Module{Path: "example.com/fork", Version: "v0.3.1"}),
		devel + "\ngo1.26\nmodule example.com/mine v7.0.0\n":             custom(&debug.Module{Path: "../gateway"}),
	} {
		info.GoVersion = "go1.26"
		var got strings.Builder
		writeVersion(&got, &info)
		assert.Equal(t, want, got.String())
	}
}
