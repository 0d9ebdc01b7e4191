package requests

import (
	"strings"
	"unicode/utf8"
	"unique"

	"github.com/iggykafka/gateway/core/security"
)

// The lengths in bytes at which a client's names are cut. A client ID may have 32 KiB.
const (
	maxClientID = 128
	maxUserName = 256
)

// Client identifies a client across its connections. It has the size of a pointer, so it is cheap as a map key. The zero
// value stands for no client in particular.
type Client struct{ handle unique.Handle[ClientNames] }

// ClientNames are what tells one [Client] from another.
type ClientNames struct {
	User     security.Principal
	ClientID string
	Host     string // an IP address
}

// Renew returns the client that has these names. If that is c, as it is for most requests of a connection, this costs
// only a comparison. The host may begin with a slash, as Kafka writes it.
func (c Client) Renew(user security.Principal, clientID, host string) Client {
	user.Name = cut(user.Name, maxUserName)
	names := ClientNames{user, cut(clientID, maxClientID), strings.TrimPrefix(host, "/")}
	if c != (Client{}) && c.handle.Value() == names {
		return c
	}
	return Client{unique.Make(names)}
}

// Names returns the names of a client that is not zero.
func (c Client) Names() ClientNames { return c.handle.Value() }

// cut shortens a text to at most size bytes, without splitting a character.
func cut(text string, size int) string {
	if len(text) <= size {
		return text
	}
	for end := size; end > size-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:size]
}
