// Package devmode connects modules to the key "dev", which changes defaults for a laptop or a test.
//
// A module adds a default by providing a [DefaultOut], and an address that test fixtures can read
// by providing an [AddressOut]. It asks for an optional [Mode] if it has to behave differently.
package devmode

import "slices"

// Mode is the state of development mode. The zero value is off.
type Mode struct {
	On bool
	// Keys are the configuration keys whose values come from the mode, and not from the user.
	Keys []string
}

// Changed reports whether the value of a key comes from the mode.
func (m Mode) Changed(key string) bool { return slices.Contains(m.Keys, key) }

// Default is the value that a configuration key has in development mode, unless the user sets it.
// If the key ends in ".listen" and Kafka's port is 0, its port becomes 0 too. Such a key also takes
// a wildcard host from admin.listen.
type Default struct{ Key, Value string }

// Address is an entry of the JSON object that follows the ready line in development mode.
type Address struct {
	Name string
	// Get is called once the gateway has started. If it returns "", the entry is left out.
	Get func() string
}
