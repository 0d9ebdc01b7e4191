// Package jsonschema is a plugin that validates produced record values against JSON Schemas
// in local files. It does nothing until plugins.jsonschema.rules has an entry.
package jsonschema

import (
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/plugin"
)

// Module is the plugin. gateway.Plugins includes it.
var Module = plugin.New("jsonschema", plugin.Concurrent, pluginconfig.Section("jsonschema", Settings{MaxValueBytes: 1 << 20}), newFilter)
