package client

import "github.com/iggykafka/gateway/core/backend/iggy/internal/driver"

// The connection settings of the configuration section "iggy". Each key is described in
// config.example.yaml.
type (
	// Config has the fields Address, Username, Password, Token, TLS, Connections,
	// RequestTimeout, ConnectTimeout, MaxBackoff and MaxReplyBytes.
	Config = driver.Config
	// TLS has the fields Enabled, CAFile and ServerName.
	TLS = driver.TLS
	// Connections has the number of connections for Send, Poll and Admin requests.
	Connections = driver.Connections
)

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return driver.DefaultConfig() }
