// Package e2e tests a whole gateway from the outside: authorization of every API, hostile input,
// secrets in its output, and long runs. It has tests only.
package e2e
