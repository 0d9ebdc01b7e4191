// Package features tests share groups, several active gateways and gaps in a log through whole gateways. It has tests only.
package features
