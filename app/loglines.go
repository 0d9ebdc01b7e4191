package app

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/internal/protocol"
)

// truncatingCore truncates long log fields, whose content may come from clients.
type truncatingCore struct {
	zapcore.Core
	// dropped, unless nil, counts the lines that sampling has dropped. The next line reports the
	// count.
	dropped *atomic.Int64
}

// maxField is the maximum length of a field's text, in bytes. All of the gateway's own messages are
// shorter, but a client's request can contain far longer strings.
const maxField = 2 << 10

// Check implements zapcore.Core.
func (s truncatingCore) Check(line zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if s.Enabled(line.Level) {
		return to.AddCore(line, s)
	}
	return to
}

// Write implements zapcore.Core.
func (s truncatingCore) Write(line zapcore.Entry, fields []zapcore.Field) error {
	fields = truncateFields(fields)
	if s.dropped != nil {
		if n := s.dropped.Swap(0); n > 0 {
			fields = append(fields, zap.Int64("left_out_before", n))
		}
	}
	return s.Core.Write(line, fields)
}

// With implements zapcore.Core.
func (s truncatingCore) With(fields []zapcore.Field) zapcore.Core {
	return truncatingCore{s.Core.With(truncateFields(fields)), s.dropped}
}

// truncateFields truncates strings, errors and fmt.Stringer values. Stack traces are kept whole:
// they are zap.ByteString fields, and clients do not control them. Errors also get Kafka's current names.
func truncateFields(fields []zapcore.Field) []zapcore.Field {
	kept := slices.Clone(fields) // the slice belongs to the caller
	for i, f := range kept {
		text := textOf(f)
		if current := protocol.WithCurrentErrorNames(text); current != text && f.Type == zapcore.ErrorType {
			text, kept[i] = current, zap.String(f.Key, current)
		}
		if len(text) > maxField {
			kept[i] = zap.String(f.Key, strings.ToValidUTF8(text[:maxField], "")+"…")
		}
	}
	return kept
}

// textOf returns the text of a field, or "" if it has none. Error and String methods may panic, for
// example on a nil pointer. The panic is ignored here, because zap calls the method again when it
// writes the field and reports the panic in the line.
func textOf(f zapcore.Field) (text string) {
	defer func() {
		if recover() != nil {
			text = ""
		}
	}()
	switch value := f.Interface.(type) {
	case error:
		if f.Type == zapcore.ErrorType {
			return value.Error()
		}
	case fmt.Stringer:
		if f.Type == zapcore.StringerType {
			return value.String()
		}
	}
	return f.String
}

// samplingCore drops repeated lines, except those of the audit log. The audit log has its own rate
// limit, and reports how many lines it has dropped.
type samplingCore struct {
	zapcore.Core
	all zapcore.Core // the same core without sampling
}

// auditName is the name of the zap logger that writes the audit log.
const auditName = "audit"

// Check implements zapcore.Core.
func (s samplingCore) Check(line zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if line.LoggerName == auditName {
		return s.all.Check(line, to)
	}
	return s.Core.Check(line, to)
}

// With implements zapcore.Core.
func (s samplingCore) With(fields []zapcore.Field) zapcore.Core {
	return samplingCore{s.Core.With(fields), s.all.With(fields)}
}

// maxRepeatsPerMinute is how many lines with the same message are logged per minute, whatever their
// fields. Further ones are dropped, and the next line reports how many.
const maxRepeatsPerMinute = 100
