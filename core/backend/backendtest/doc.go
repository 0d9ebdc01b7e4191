// Package backendtest helps to test backends and their callers. It has [Conform], the suite that every backend must
// pass, [Failing], a backend that always fails, and [Gateways], a fake of several active gateways.
package backendtest
