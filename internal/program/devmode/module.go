package devmode

import "go.uber.org/fx"

// DefaultOut registers a Default. Its constructor runs before the configuration is known, so it
// must have no parameters.
type DefaultOut struct {
	fx.Out
	Default Default `group:"gateway.dev_defaults"`
}

// Defaults collects the registered defaults.
type Defaults struct {
	fx.In
	All []Default `group:"gateway.dev_defaults"`
}

// AddressOut registers an Address.
type AddressOut struct {
	fx.Out
	Address Address `group:"gateway.dev_addresses"`
}

// Addresses collects the registered addresses.
type Addresses struct {
	fx.In
	All []Address `group:"gateway.dev_addresses"`
}
