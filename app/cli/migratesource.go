package cli

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ReplicaClient returns the client with which a replica reads its source. It has not connected yet.
// It reads the TLS files again for each connection, because it outlives their renewal. Its errors
// are those of [Connection.Settle].
func (c Connection) ReplicaClient(ctx context.Context, addresses []string) (*kgo.Client, error) {
	first, err := c.newAttempt(ctx)
	if err != nil {
		return nil, err
	}
	return first.newClient(addresses, nil, kgo.ClientID(migrateClientID), kgo.Dialer(func(ctx context.Context, protocol, address string) (net.Conn, error) {
		attempt, err := c.newAttempt(ctx)
		if err != nil {
			return nil, err
		}
		attempt.network = first.network
		return attempt.dial(ctx, protocol, address)
	}))
}
