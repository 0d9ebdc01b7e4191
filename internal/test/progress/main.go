// Command progress runs go test for the Makefile, and shows its progress in place of a line for each package.
//
//	progress TITLE go test FLAGS PACKAGES
//
// Its last lines have the output of all that failed, and then their names. It exits with 0 only if go test does.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: progress TITLE COMMAND...")
	}
	// After Ctrl-C, the failures so far are still shown.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed := run(ctx, display{out: os.Stdout, terminal: term.IsTerminal(int(os.Stdout.Fd()))}, os.Args[1], os.Args[2:])
	stop()
	if !passed {
		os.Exit(1)
	}
}

// run runs the command, and reports whether it has succeeded.
func run(ctx context.Context, d display, title string, command []string) bool {
	d.print(title + "\n")
	began := time.Now()
	elapsed := func() time.Duration { return time.Since(began).Round(time.Second) }

	output, input := io.Pipe()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) // #nosec G204 G702 -- the Makefile's command
	cmd.Stdout, cmd.Stderr = input, input
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		input.Close()
	}()

	r := newResults(command)
	ticker := time.NewTicker(d.interval())
	defer ticker.Stop()
	for lines := linesOf(output); ; {
		select {
		case <-ticker.C:
			d.status(r.status(elapsed()))
		case line, open := <-lines:
			if !open {
				err := <-ended
				d.print(r.summary(elapsed(), err))
				return err == nil
			}
			if failed := r.add(line); failed != "" {
				d.print("  " + failed + " has failed; its output follows at the end\n")
			}
		}
	}
}

// linesOf returns the lines of a reader, however long, with their line ends.
func linesOf(r io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for buffered := bufio.NewReader(r); ; {
			line, err := buffered.ReadString('\n')
			if line != "" {
				lines <- line
			}
			if err != nil {
				return
			}
		}
	}()
	return lines
}

// display keeps the status on one line of a terminal. A log gets a line for each status, and so gets fewer.
type display struct {
	out      io.Writer
	terminal bool
}

// eraseLine moves a terminal's cursor to the start of its line, and clears that line.
const eraseLine = "\r\x1b[K"

func (d display) interval() time.Duration {
	if d.terminal {
		return time.Second
	}
	return 30 * time.Second
}

func (d display) status(text string) {
	if d.terminal {
		fmt.Fprintf(d.out, "%s%.79s", eraseLine, text) // a line that wraps could not be erased
		return
	}
	fmt.Fprintln(d.out, text)
}

func (d display) print(text string) {
	if d.terminal {
		text = eraseLine + text
	}
	fmt.Fprint(d.out, text)
}
