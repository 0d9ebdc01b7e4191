// Package security tests authentication, authorization, quotas and TLS in a whole gateway. It has tests only.
package security
