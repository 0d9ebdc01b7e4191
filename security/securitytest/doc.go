// Package securitytest has the conformance suites for implementations of the interfaces in package
// security: [Authorizers], [Mechanisms] for SASL mechanisms and password sources, and [Bounds] and
// [Quotas] for quota managers.
package securitytest
