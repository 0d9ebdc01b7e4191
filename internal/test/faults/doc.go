// Package faults tests fault injection in a whole gateway, and runs the Go recipes of
// docs/tasks/failures.md. It has tests only.
package faults
