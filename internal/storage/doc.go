// Package storage has what backends and their callers share beyond package backend: the names of
// optional capabilities, the conditional append, attached entries, concurrent reads, and the arrival time of a request.
package storage
