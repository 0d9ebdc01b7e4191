// Package admin tests the admin listener, health checks, metrics and traces of a whole gateway. It has tests only.
package admin
