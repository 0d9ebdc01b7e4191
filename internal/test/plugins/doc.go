// Package plugins tests the plugin API and the validation plugins in a whole gateway. It has tests only.
package plugins
