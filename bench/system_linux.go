package main

import (
	"encoding/binary"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// processCPU returns the CPU time that a process has used, or 0. Its CPU clock counts nanoseconds,
// whereas /proc counts ticks of 10 ms.
func processCPU(pid int) time.Duration {
	const schedulerClock = 2 // see clock_getcpuclockid(3)
	var used unix.Timespec
	if pid == 0 || unix.ClockGettime(int32(^pid<<3|schedulerClock), &used) != nil {
		return 0
	}
	return time.Duration(used.Nano())
}

// trafficTo returns the kernel's byte counts for this machine's established TCP connections to a port.
// It sees the connections of every process. See sock_diag(7).
func trafficTo(port int) traffic {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	counts, buffer := traffic{}, make([]byte, 64<<10)
	// Java connects to IPv4 addresses from IPv6 sockets.
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		if unix.Sendto(fd, diagRequest(family), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}) != nil {
			return nil
		}
		for done := false; !done; {
			n, _, err := unix.Recvfrom(fd, buffer, 0)
			if err != nil {
				return nil
			}
			messages, err := syscall.ParseNetlinkMessage(buffer[:n])
			if err != nil {
				return nil
			}
			for _, m := range messages {
				if done = m.Header.Type != unix.SOCK_DIAG_BY_FAMILY; !done {
					counts.add(m.Data, port)
				}
			}
		}
	}
	return counts
}

// diagInfo is INET_DIAG_INFO, the attribute that holds a struct tcp_info.
const diagInfo = 2

// diagRequest encodes a netlink header and a struct inet_diag_req_v2 for all established sockets.
func diagRequest(family byte) []byte {
	const size, established = unix.SizeofNlMsghdr + 56, 1
	b := make([]byte, size)
	binary.NativeEndian.PutUint32(b, size)
	binary.NativeEndian.PutUint16(b[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(b[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	body := b[unix.SizeofNlMsghdr:]
	body[0], body[1], body[2] = family, unix.IPPROTO_TCP, 1<<(diagInfo-1)
	binary.NativeEndian.PutUint32(body[4:], 1<<established)
	return b
}

// add reads a struct inet_diag_msg and its attributes.
func (t traffic) add(message []byte, port int) {
	const (
		atPort, atCookie, atAttributes = 6, 44, 72

		atSent     = unix.SizeofRtAttr + int(unsafe.Offsetof(unix.TCPInfo{}.Bytes_acked))
		atReceived = unix.SizeofRtAttr + int(unsafe.Offsetof(unix.TCPInfo{}.Bytes_received))
	)
	if len(message) < atAttributes || int(binary.BigEndian.Uint16(message[atPort:])) != port {
		return
	}
	native := binary.NativeEndian
	for rest := message[atAttributes:]; len(rest) >= atReceived+8; {
		if native.Uint16(rest[2:]) == diagInfo {
			t[native.Uint64(message[atCookie:])] = int64(native.Uint64(rest[atSent:]) + native.Uint64(rest[atReceived:]))
			return
		}
		size := max(unix.SizeofRtAttr, (int(native.Uint16(rest))+3)&^3)
		rest = rest[min(size, len(rest)):]
	}
}

// sleeper sleeps on a timerfd. In an otherwise idle process, time.Sleep rounds up to a whole millisecond,
// which would be more than the latency that is measured.
type sleeper struct {
	fd   int
	file *os.File
}

func newSleeper() (sleeper, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return sleeper{}, os.NewSyscallError("timerfd_create", err)
	}
	return sleeper{fd, os.NewFile(uintptr(fd), "timerfd")}, nil
}

func (s sleeper) until(due time.Time) error {
	left := time.Until(due)
	if left <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(s.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(left.Nanoseconds())}, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}
	var expirations [8]byte
	_, err := s.file.Read(expirations[:])
	return err
}

func (s sleeper) close() { s.file.Close() }
