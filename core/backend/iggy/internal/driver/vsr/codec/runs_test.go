package codec

import (
	"bytes"
	"slices"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// joined returns the request with its payload in the frame.
func joined(r Request, err error) (Request, error) {
	r.Frame, r.Payload = append(r.Frame, slices.Concat(r.Payload...)...), nil
	return r, err
}

func sendMessages(buf []byte, stream, topic string, partition uint32, messages []iggcon.IggyMessage) (Request, error) {
	return joined(Send(buf, stream, topic, partition, driver.Encode(Layout{}, messages)))
}

// decodeMessages reuses the memory of into.
func (d Dialect) decodeMessages(into []iggcon.IggyMessage, body []byte) (uint64, []iggcon.IggyMessage, error) {
	run, err := d.DecodePolled(into, body)
	return run.Current, run.Messages, err
}

// A batch has the same bytes however its messages are divided into runs, and whatever batches
// those have been part of. Times range from one window to several.
func TestSendIsTheSameInAnyRuns(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		messages, span := make([]iggcon.IggyMessage, rapid.IntRange(1, 12).Draw(t, "count")), rapid.Uint64Range(0, 1<<35).Draw(t, "span")
		runs := []*driver.Run{driver.NewRun(Layout{})}
		for i := range messages {
			m := &messages[i]
			m.Header.Id[0], m.Header.OriginTimestamp = byte(i+1), rapid.Uint64Range(0, span).Draw(t, "origin")
			m.Payload = rapid.SliceOfN(rapid.Byte(), 1, 9).Draw(t, "payload")
			if rapid.Bool().Draw(t, "header") {
				m.UserHeaders = Options(nil).with("k", kindRaw, m.Payload)
			}
			if rapid.Bool().Draw(t, "split") {
				runs = append(runs, driver.NewRun(Layout{}))
			}
			runs[len(runs)-1].Append(m)
		}
		want, err := sendMessages(nil, "s", "t", 0, messages)
		require.NoError(t, err)
		for i := range runs {
			_, _ = Send(nil, "s", "t", 0, runs[len(runs)-1-i:]...)
			_, _ = Send(nil, "s", "t", 0, runs[i])
		}
		got, err := joined(Send(nil, "s", "t", 0, runs...))
		require.NoError(t, err)
		require.Equal(t, want, got)

		run, err := V09.DecodePolled(nil, asPolled(got.Frame))
		require.NoError(t, err)
		require.Equal(t, len(messages), len(run.Messages))
		for i, m := range run.Messages {
			require.Equal(t, run.Messages[0].Header.Offset+uint64(i), m.Header.Offset)
			require.Equal(t, messages[i].Payload, m.Payload)
			require.True(t, bytes.HasSuffix(m.UserHeaders, messages[i].UserHeaders))
			require.Equal(t, m.Header.OriginTimestamp != messages[i].Header.OriginTimestamp, bytes.Contains(m.UserHeaders, []byte(timestampHeader)))
		}
	})
}
