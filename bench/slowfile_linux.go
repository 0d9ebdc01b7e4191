package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// slowFile is a FUSE file system that consists of one file, with the limits of a network volume. Like
// most of those, it has no write cache, so a flush is free. See fuse(4) and <linux/fuse.h>.
type slowFile struct {
	operations, rate int64 // per second
	delay            time.Duration
	size             int64

	data *os.File
	mu   sync.Mutex
	free time.Time // when the limits allow the next operation
}

const (
	fuseForget, fuseGetattr, fuseOpen, fuseRead, fuseWrite, fuseInit, fuseInterrupt = 2, 3, 14, 15, 16, 26, 36

	fuseHeader, fuseWriteHeader = 40, 40
	fuseFeatures                = 1<<0 | 1<<5 | 1<<15 | 1<<22 // ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES
	fuseOpenFlags               = 1<<0 | 1<<6                 // DIRECT_IO, PARALLEL_DIRECT_WRITES

	largestOperation = 256 << 10
	queueDepth       = 64
)

type fuseInitOut struct {
	Major, Minor, MaxReadahead, Flags  uint32
	MaxBackground, CongestionThreshold uint16
	MaxWrite, TimeGranularity          uint32
	MaxPages                           uint16
	_                                  [34]byte
}

type fuseAttrOut struct {
	ValidSeconds, _ uint64
	Inode, Size     int64
	_               [44]byte // blocks and times
	Mode, Links     uint32
	_               [20]byte
}

// mount creates a sparse file, and covers it with its slow self.
func (f *slowFile) mount(path string) (unmount func(), err error) {
	if f.data, err = os.Create(path); err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errors.Join(err, f.data.Close())
	}
	if err = f.data.Truncate(f.size); err == nil {
		err = unix.Mount("bench", path, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0", fd, unix.S_IFREG))
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd), f.data.Close())
	}
	var workers sync.WaitGroup
	for range queueDepth {
		workers.Go(func() { f.serve(fd) })
	}
	return func() {
		_ = unix.Unmount(path, unix.MNT_DETACH) // the workers end once the loop device has let go of it
		workers.Wait()
		_ = errors.Join(unix.Close(fd), f.data.Close())
	}, nil
}

func (f *slowFile) serve(fd int) {
	buffer, order := make([]byte, largestOperation+os.Getpagesize()), binary.NativeEndian
	for {
		n, err := unix.Read(fd, buffer)
		if errors.Is(err, unix.EINTR) || errors.Is(err, unix.ENOENT) {
			continue
		} else if err != nil {
			return
		}
		opcode := order.Uint32(buffer[4:])
		if opcode == fuseForget || opcode == fuseInterrupt { // they have no response
			continue
		}
		body, errno := f.handle(opcode, buffer[fuseHeader:n])
		header := order.AppendUint32(order.AppendUint32(nil, uint32(16+len(body))), uint32(-errno))
		_, _ = unix.Writev(fd, [][]byte{header, buffer[8:16], body}) // fails if the request was aborted
	}
}

func (f *slowFile) handle(opcode uint32, request []byte) (response []byte, _ unix.Errno) {
	order := binary.NativeEndian
	var err error
	switch opcode {
	case fuseInit:
		response, err = binary.Append(nil, order, fuseInitOut{
			Major: 7, Minor: 31, Flags: fuseFeatures, MaxBackground: queueDepth, CongestionThreshold: queueDepth,
			MaxWrite: largestOperation, MaxPages: uint16(largestOperation / os.Getpagesize()),
		})
	case fuseGetattr:
		response, err = binary.Append(nil, order, fuseAttrOut{ValidSeconds: 3600, Inode: 1, Size: f.size, Mode: unix.S_IFREG | 0o600, Links: 1})
	case fuseOpen:
		response, err = binary.Append(nil, order, [4]uint32{2: fuseOpenFlags})
	case fuseRead, fuseWrite:
		offset, size := int64(order.Uint64(request[8:])), order.Uint32(request[16:])
		end := f.schedule(time.Now(), int64(size))
		if opcode == fuseRead {
			response = make([]byte, size)
			_, err = f.data.ReadAt(response, offset)
		} else if _, err = f.data.WriteAt(request[fuseWriteHeader:], offset); err == nil {
			response, err = binary.Append(nil, order, [2]uint32{size})
		}
		for time.Now().Before(end) { // Go's own timers can be a millisecond late
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(time.Until(end)))), nil)
		}
	default:
		return nil, unix.ENOSYS
	}
	if err != nil {
		return nil, unix.EIO
	}
	return response, 0
}

// schedule returns when an operation ends that arrives now.
func (f *slowFile) schedule(now time.Time, bytes int64) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	begin, transfer := now, time.Duration(bytes*int64(time.Second)/f.rate)
	if f.free.After(now) {
		begin = f.free
	}
	f.free = begin.Add(max(transfer, time.Second/time.Duration(f.operations)))
	return begin.Add(max(transfer, f.delay))
}
