// Package migration tests migrations between two whole gateways. It has tests only.
package migration
