// Package jsonschema is a plugin that validates produced record values against JSON Schemas
// in local files. It does nothing until plugins.jsonschema.rules has an entry.
//
// This package is for programs that list their modules themselves, instead of gateway.Plugins(). Only [Module] and
// the names that the manual shows are promised to stay.
//
// Files are UTF-8, or UTF-16 with a byte order mark. A number in a schema or a value may have 400
// characters, and an exponent of three digits. The ID in the prefix of a framed value is not checked.
//
// A pattern is read as Go's, or else as ECMAScript's. If it has syntax that only Java has, such as
// \p{Alnum}, it has Java's meaning, in which \p{Alpha} is ASCII and (?U) is invalid. \X, \N and most
// Unicode blocks are not supported.
package jsonschema

import (
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/plugin"
)

// Module is the plugin. gateway.Plugins includes it.
var Module = plugin.New("jsonschema", plugin.Concurrent, pluginconfig.Section("jsonschema", Settings{MaxValueBytes: 1 << 20}), newFilter)
