package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
)

// copyCommand runs a relay that only copies bytes through a buffer. No gateway can cost less, because
// it too reads every byte from one socket and writes it to another.
const copyCommand = "copy"

const copyBufferBytes = 256 << 10

// runCopyRelay forwards the connections of one address to another, until ctx ends.
func runCopyRelay(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return errors.New("copy requires the address to listen on and the server's address")
	}
	listener, err := net.Listen("tcp", args[0])
	if err != nil {
		return err
	}
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	for {
		client, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		go func() {
			server, err := net.DialTimeout("tcp", args[1], connectTimeout)
			if err != nil {
				client.Close()
				return
			}
			go copyBytes(client, server)
			copyBytes(server, client)
		}()
	}
}

// copyBytes closes to when from ends. It hides the connections' types, or the kernel would splice them.
func copyBytes(to, from net.Conn) {
	defer to.Close()
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, copyBufferBytes))
}

// startCopyRelay starts the relay as a process, so that it has a CPU time of its own. As a target, it
// stands for the native client behind it.
func startCopyRelay(ctx context.Context, iggy *localServer) (*localServer, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s, err := newLocalServer(relayedName, self)
	if err != nil {
		return nil, err
	}
	s.iggy, s.iggyPID = &iggyServer{addr: s.addr, user: iggy.iggy.user, password: iggy.iggy.password}, iggy.pid
	s.cmd.Args = append(s.cmd.Args, copyCommand, s.addr, iggy.addr)
	return s, s.run(ctx, s.iggy.reachable)
}
