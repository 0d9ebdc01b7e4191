// Package transactions tests transactions request by request, on each storage that supports them.
//
// This package is for contributors, who run its tests.
package transactions
