package scaleout

import (
	"fmt"
	"net"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/permissions"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// newNode returns the gateway's end of the calls between gateways. It does not listen yet.
func newNode(c Config, log *zap.Logger) (*peer.Node, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	secret, err := c.secret()
	if err != nil {
		return nil, err
	}
	return peer.New(secret, log)
}

// listen opens the listener for other gateways.
func listen(node *peer.Node, c Config, kafka server.ListenerConfig, log *zap.Logger) error {
	switch read, change := permissions.Others(c.SecretFile); {
	case change:
		log.Warn("secret file is world-writable, so any local user can pose as a gateway; remove that permission from the file and its directory (chmod o-w)", zap.String("file", c.SecretFile))
	case read:
		log.Warn("secret file is world-readable, so any local user can pose as a gateway; remove that permission (chmod o-r)", zap.String("file", c.SecretFile))
	}
	var bound *net.TCPAddr
	err := node.Listen(c.listenAddress(kafka), func(address *net.TCPAddr) string {
		bound = address
		return c.advertisedAddress(kafka, bound)
	})
	if err != nil {
		return fmt.Errorf("scale_out.listen: %w; set it to a free local address (port 0 picks a free port)", err)
	}
	log.Info("listening for other gateways", zap.Stringer("listen", bound), zap.String("advertise", node.Address()))
	if host, _ := split(node.Address()); c.Advertise == "" && loopback(host) && !bound.IP.IsLoopback() {
		log.Warn("gateways on other hosts cannot reach this one; set scale_out.advertise", zap.String("advertise", node.Address()))
	}
	return nil
}
