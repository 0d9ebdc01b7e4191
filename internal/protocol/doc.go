// Package protocol has what the gateway needs of Kafka's protocol and kmsg lacks: the names of APIs and
// errors, and unknown tagged fields.
package protocol
