package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	// smallLoad is the size below which a load is not worth the wait for warm memory.
	smallLoad = 16 << 20
	// maxScratch bounds the scratch file.
	maxScratch = 1 << 30
	// freePageReportWait is a little longer than the two seconds after which Linux reports free pages.
	freePageReportWait = 2300 * time.Millisecond
)

// warmMemory gives the page cache warm memory for a load that is about to write so many bytes.
//
// A virtual machine can return free memory to its host, which Linux calls free page reporting. Writing
// to a returned page takes about five times the CPU time. A server that follows another one reuses the
// pages of that one's deleted topic, whereas a server that follows a pause gets returned pages.
//
// So warmMemory fills a scratch file, holds it until a pending report has passed, and then frees it.
// The next report is two seconds away, so the load must begin at once.
func warmMemory(ctx context.Context, t *target, o options, bytes int64) error {
	size := scratchSize(t, o, bytes)
	if size == 0 {
		return nil
	}
	scratch, err := writeScratch(ctx, size)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if err != nil {
		fmt.Fprintf(o.warnings, "bench: this round may be slower, because TMPDIR cannot take the %d MiB that warm the memory: %v\n", size>>20, err)
		return ctx.Err()
	}
	defer scratch.Close()
	wait(ctx, freePageReportWait)
	return ctx.Err()
}

// scratchSize returns how much memory to warm, or 0. It depends on the load and not on the kind of
// server, so that all local servers are treated alike.
func scratchSize(t *target, o options, bytes int64) int64 {
	if !t.local || o.unreported || bytes < smallLoad {
		return 0
	}
	// A server stores more than the values: up to 1.3 times as much in the record format.
	return min(bytes+bytes/2, maxScratch)
}

// writeScratch returns a file of at least size bytes. The file has no name, so it disappears when it
// is closed, even if bench is killed.
func writeScratch(ctx context.Context, size int64) (*os.File, error) {
	file, err := os.CreateTemp("", "bench-")
	if err != nil {
		return nil, err
	}
	err = os.Remove(file.Name())
	block := make([]byte, 1<<20)
	for written := int64(0); written < size && err == nil; written += int64(len(block)) {
		err = ctx.Err()
		if err == nil {
			_, err = file.Write(block)
		}
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
