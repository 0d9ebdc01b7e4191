package backup

import (
	"context"
	"errors"
	"io"
)

// errInterrupted is the result of Ctrl-C.
var errInterrupted = errors.New("it was interrupted")

// interruptibly calls a Read or Write, which can block for ever on a pipe. If ctx ends first, a goroutine
// keeps using b, so the program should exit.
func interruptibly(ctx context.Context, call func([]byte) (int, error), b []byte) (int, error) {
	if ctx.Err() != nil {
		return 0, errInterrupted
	}
	var n int
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		n, err = call(b)
	}()
	select {
	case <-done:
		return n, err
	case <-ctx.Done():
		return 0, errInterrupted
	}
}

// input is an archive that is being read.
type input struct {
	ctx      context.Context
	from     io.Reader
	progress func(read int64)
	read     int64
}

// Input returns a reader that reports its progress, and fails when ctx ends.
func Input(ctx context.Context, from io.Reader, progress func(read int64)) io.Reader {
	return &input{ctx: ctx, from: from, progress: progress}
}

func (in *input) Read(b []byte) (int, error) {
	n, err := interruptibly(in.ctx, in.from.Read, b)
	in.read += int64(n)
	in.progress(in.read)
	return n, err
}
