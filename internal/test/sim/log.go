package sim

import (
	"strings"
	"sync"

	"go.uber.org/zap/zapcore"
)

// logLines keeps warnings and errors. It is safe for concurrent use.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) core() zapcore.Core { return newLog(l, zapcore.WarnLevel).Core() }

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
