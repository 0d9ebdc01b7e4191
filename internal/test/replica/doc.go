// Package replica tests gateways with replica.source, in virtual time. It has tests only.
package replica
