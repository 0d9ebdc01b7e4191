package cli

import (
	"os"
	"sync"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// drainedPipes has the last content of each pipe, by path. Like /dev/stdin, it belongs to the process.
var drainedPipes sync.Map

// rereadStream reads a file or a pipe. A command may read its credentials for each connection, so a pipe
// that has nothing new yields its last content again.
func rereadStream(path string) ([]byte, error) {
	content, err := smallfile.ReadStream(path, maxFileSize)
	if err != nil || !isPipe(path) {
		return content, err
	}
	if last, ok := drainedPipes.Load(path); ok && len(content) == 0 {
		return []byte(last.(string)), nil
	}
	drainedPipes.Store(path, string(content))
	return content, nil
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}
