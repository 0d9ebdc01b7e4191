// Package terminal reads passwords and shows progress.
package terminal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// maxPassword is the maximum length of a password, in bytes.
const maxPassword = 1024

// Is reports whether a standard stream is a terminal.
func Is[S any](stream S) bool {
	file, ok := any(stream).(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// ReadPassword asks twice for a new password if in is a terminal, and otherwise reads the
// first line. If ctx is canceled first, a goroutine stays blocked on in, so the program should exit.
func ReadPassword(ctx context.Context, in io.Reader, prompts io.Writer) (string, error) {
	read := func() (string, error) { return firstLine(in) }
	if Is(in) {
		fd := int(in.(*os.File).Fd())
		before, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer func() { _ = term.Restore(fd, before) }() // turns the echo back on after an interrupt
		read = func() (string, error) { return askTwice(fd, prompts) }
	}
	var password string
	done := make(chan error, 1)
	go func() {
		var err error
		password, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", errors.New("interrupted")
	case err := <-done:
		switch {
		case err != nil:
			return "", fmt.Errorf("reading the password: %w", err)
		case password == "":
			return "", errors.New("the password is empty")
		case len(password) > maxPassword:
			return "", fmt.Errorf("the password is longer than %d bytes", maxPassword)
		}
		return password, nil
	}
}

// firstLine decodes its input as the commands decode a password file, so that one file gives both the same password.
func firstLine(from io.Reader) (string, error) {
	// Read enough for a CRLF and one more byte, so that the caller can detect an overlong password.
	lines := bufio.NewScanner(io.LimitReader(smallfile.TextReader(from), maxPassword+3))
	lines.Split(smallfile.ScanLines)
	if !lines.Scan() {
		return "", lines.Err()
	}
	return lines.Text(), nil
}

func askTwice(fd int, prompts io.Writer) (string, error) {
	var typed [2]string
	for i, prompt := range []string{"Password: ", "Repeat password: "} {
		fmt.Fprint(prompts, prompt)
		password, err := term.ReadPassword(fd)
		fmt.Fprintln(prompts)
		if err != nil {
			return "", err
		}
		typed[i] = string(password)
	}
	if typed[0] != typed[1] {
		return "", errors.New("the passwords do not match")
	}
	return typed[0], nil
}
