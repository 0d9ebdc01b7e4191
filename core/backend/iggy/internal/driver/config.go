package driver

import "time"

// MaxName is the maximum length of a name, a password or a token, in bytes.
const MaxName = 255

// Config says how to reach one server. It has the values of a valid client.Config, which describes the fields. This
// package cannot use client.Config itself, because the public package client imports this one.
type Config struct {
	Address, Username, Password, Token         string
	TLS                                        TLS
	Connections                                Connections
	RequestTimeout, ConnectTimeout, MaxBackoff time.Duration
	MaxReplyBytes                              int64
}

// TLS is client.TLS.
type TLS struct {
	Enabled            bool
	CAFile, ServerName string
}

// Connections is client.Connections.
type Connections struct{ Send, Poll, Admin int }
