// Package systemd reports a service's state to systemd, and the priority of its messages to the journal.
// It does nothing in a process that systemd has not started.
package systemd

import (
	"net"
	"strings"
	"time"

	"go.uber.org/zap"
)

// sendTimeout keeps a service manager that does not read from holding up the gateway.
const sendTimeout = 5 * time.Second

// Notifier sends the messages of sd_notify(3). The zero Notifier sends none.
type Notifier struct {
	socket string
	log    *zap.Logger
}

// NewNotifier returns a notifier for the socket that the environment names, if any. The Debian
// package's script searches a binary for this function's name, to tell whether it will report.
func NewNotifier(environ []string, log *zap.Logger) Notifier {
	for _, variable := range environ {
		if socket, found := strings.CutPrefix(variable, "NOTIFY_SOCKET="); found {
			return Notifier{socket: socket, log: log}
		}
	}
	return Notifier{}
}

// Enabled reports whether the notifier has a socket.
func (n Notifier) Enabled() bool { return n.socket != "" }

// Starting reports that the service is not ready. The Debian package's script waits for as long as
// the status is this word.
func (n Notifier) Starting() { n.send("STATUS=starting") }

// Ready reports that the start is complete. "systemctl status" shows the status, which is one line.
func (n Notifier) Ready(status string) { n.send("READY=1\nSTATUS=" + status) }

func (n Notifier) send(message string) {
	if !n.Enabled() {
		return
	}
	if err := writeDatagram(n.socket, message); err != nil {
		n.log.Warn("cannot report the gateway's state to systemd", zap.Error(err))
	}
}

func writeDatagram(socket, message string) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
