// Package smallfile reads the files that a configuration names. A wrong name may lead to a huge file, a device or a
// pipe, so it limits the size, and Read refuses all but regular files.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// MaxSize is ample for a file with a secret, a key or certificates.
const MaxSize = 1 << 20

var (
	errFolder  = errors.New("is a directory, not a file")
	errRegular = errors.New("is not a regular file") // a pipe or a device, which may never end
)

// Read returns the content of a regular file of up to most bytes. An error is the rest of a sentence, such as "is
// larger than 10 bytes", before which the caller puts the file's name.
func Read(path string, most int64) ([]byte, error) {
	info, err := os.Stat(path) // first, because Open would block on a pipe until it has a writer
	switch {
	case err != nil:
		return nil, unreadable(err)
	case info.IsDir():
		return nil, errFolder
	case !info.Mode().IsRegular():
		return nil, errRegular
	}
	return ReadStream(path, most)
}

// ReadText is Read, followed by [Text].
func ReadText(path string, most int64) ([]byte, error) {
	content, err := Read(path, most)
	if err != nil {
		return nil, err
	}
	return Text(content), nil
}

// ReadStream is Read for a file that is read once. It also accepts a pipe, such as
// /dev/stdin or the result of a shell's process substitution, and waits for its end.
func ReadStream(path string, most int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, unreadable(err)
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, most+1))
	switch {
	case err != nil:
		return nil, unreadable(err)
	case int64(len(content)) > most:
		return nil, fmt.Errorf("is larger than %d bytes", most)
	}
	return content, nil
}

// unreadable returns the error for a file that cannot be read. It removes the path, which the caller adds.
func unreadable(err error) error {
	var at *fs.PathError
	if errors.As(err, &at) {
		err = at.Err
	}
	return fmt.Errorf("cannot be read: %w", err)
}
