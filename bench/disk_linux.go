package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// runDisk mounts a file system on a device that is as slow as a network volume, until ctx ends. The
// device is a loop device, whose file this process serves.
func runDisk(ctx context.Context, args []string, out io.Writer) (err error) {
	var d slowFile
	flags := flag.NewFlagSet("bench "+diskCommand, flag.ContinueOnError)
	flags.Int64Var(&d.operations, "operations", 3000, "reads and writes per second; each has at most 256 KiB")
	flags.Int64Var(&d.rate, "rate", 125e6, "bytes per second")
	flags.DurationVar(&d.delay, "delay", time.Millisecond, "time that each operation takes at least")
	flags.Int64Var(&d.size, "size", 8<<30, "bytes of the device, which are kept in TMPDIR")
	kind := flags.String("type", "xfs", "file system")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case flags.NArg() != 1:
		return errors.New("disk requires the directory at which to mount it")
	case d.operations < 1 || d.rate < 1 || d.size < 1 || d.delay < 0:
		return errors.New("-operations, -rate and -size must be positive, and -delay must not be negative")
	}
	device, remove, err := d.attach(*kind)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	if _, err := output("mount", device, flags.Arg(0)); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s is mounted at %s. Press Ctrl-C to remove it, with all its files.\n", device, flags.Arg(0))
	<-ctx.Done()
	for told := false; errors.Is(unix.Unmount(flags.Arg(0), 0), unix.EBUSY); time.Sleep(time.Second) {
		if !told {
			told = true
			fmt.Fprintln(out, "Waiting for the servers that use it to stop.")
		}
	}
	return nil
}

// attach returns a loop device for the file, with an empty file system of a kind.
func (f *slowFile) attach(kind string) (device string, remove func() error, _ error) {
	temp, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return "", nil, err
	}
	image := filepath.Join(temp, "image")
	unmount, err := f.mount(image)
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("disk requires root and FUSE: %w", err), os.RemoveAll(temp))
	}
	device, err = output("losetup", "--find", "--show", "--direct-io=on", image) // direct, so that operations overlap
	remove = func() (err error) {
		if device != "" {
			_, err = output("losetup", "--detach", device)
		}
		unmount()
		return errors.Join(err, os.RemoveAll(temp))
	}
	if err == nil {
		_, err = output("mkfs", "-t", kind, device)
	}
	if err != nil {
		return "", nil, errors.Join(err, remove())
	}
	return device, remove, nil
}

func output(program string, args ...string) (string, error) {
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
