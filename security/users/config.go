package users

import "fmt"

// Config is the part of the section "sasl" that is about users.
type Config struct {
	// UsersFile is a file of SCRAM credentials, one per line, as printed by
	// "kafka-gateway scram NAME" (default "": none). It is reloaded when it changes.
	// Clients cannot alter the users in this file.
	UsersFile string `config:"users_file,path"`
	// MaxCredentials is the maximum number of SCRAM credentials that clients may store
	// (default 100000; 0: unlimited). A user has at most one per mechanism. Each takes
	// about 0.5 KiB plus the user name.
	MaxCredentials int `config:"max_credentials,zero"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{MaxCredentials: 100_000} }

// Validate reports an invalid value with its key.
func (c Config) Validate() error {
	if c.MaxCredentials < 0 {
		return fmt.Errorf("sasl.max_credentials: %d is out of range; set a positive number, or 0 for unlimited", c.MaxCredentials)
	}
	return nil
}
