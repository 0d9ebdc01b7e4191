package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"go.uber.org/zap"
)

// DefaultPort is where standbys reach the active gateway. The Helm chart's NetworkPolicy opens it.
const DefaultPort = 9646

// ParsePort reads the key iggy.relay_port. An empty text means the default. "false" means "off", because Helm
// and other readers of YAML 1.1 turn one into the other.
func ParsePort(text string) (port int, enabled bool, err error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "":
		return DefaultPort, true, nil
	case "off", "false":
		return 0, false, nil
	}
	number, err := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if err != nil || number == 0 {
		return 0, false, fmt.Errorf("%q is not a port; set 1 to 65535, or off", text)
	}
	return int(number), true, nil
}

var errReserved = errors.New("the port belongs to one of the gateway's listeners")

// listen opens the configured port, or else any free one. A firewall may block another port, but that is better than a
// gateway that does not start. It avoids the ports in Config.Reserved: a standby has not opened its listeners yet, so
// the kernel considers their ports free.
func listen(ctx context.Context, c Config, log *zap.Logger) (net.Listener, error) {
	socket, refused := new(net.ListenConfig).Listen(ctx, "tcp", c.Listen)
	if refused == nil && !c.reserves(portOf(socket)) {
		return socket, nil
	}
	if refused == nil {
		refused = errReserved
		_ = socket.Close()
	}
	host, _, _ := net.SplitHostPort(c.Listen) // if it is invalid, so is the next address
	socket, err := firstUnreserved(c, func() (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
	})
	if err != nil {
		return nil, err
	}
	log.Warn("the relay uses another port, which a firewall between the gateways may block; set iggy.relay_port to a free one",
		zap.String("wanted", c.Listen), zap.Stringer("listen", socket.Addr()), zap.Error(refused))
	return socket, nil
}

// firstUnreserved calls open until it gets a port that is not reserved. It holds the others until then, so that
// the kernel cannot offer them again.
func firstUnreserved(c Config, open func() (net.Listener, error)) (net.Listener, error) {
	for {
		socket, err := open()
		if err != nil || !c.reserves(portOf(socket)) {
			return socket, err
		}
		defer socket.Close()
	}
}

func (c Config) reserves(port int) bool {
	return slices.ContainsFunc(c.Reserved, func(address string) bool {
		_, text, _ := net.SplitHostPort(address)
		reserved, _ := strconv.Atoi(text) // 0 without an address
		return reserved == port
	})
}

func portOf(socket net.Listener) int { return socket.Addr().(*net.TCPAddr).Port }
