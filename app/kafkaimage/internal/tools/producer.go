package tools

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxLine is the size of the largest record, as max.request.size of Kafka's producer.
const maxLine = 1 << 20

// maxBuffered limits the records that await their acknowledgement. A record's timeout includes its time in that queue,
// so a link of 1 Mbit/s must be able to empty the queue well within the timeout.
const maxBuffered = 4 << 20

func produce(ctx context.Context, c *call) error {
	c.alias(map[string]string{"property": "reader-property", "broker-list": "bootstrap-server"})
	topic := c.flags.String("topic", "", "the topic to write to")
	sync := c.flags.Bool("sync", false, "wait for each record, and fail if it is not stored")
	given := c.flags.StringArray("reader-property", nil, "how to read a line, as `name=value`, such as parse.key=true (alias: --property)")
	if err := c.parse(0); err != nil {
		return err
	}
	format := newLineFormat()
	if err := format.override(*given); err != nil {
		return err
	}
	if *topic == "" {
		return usage("--topic is required")
	}
	c.warnOfProperty("Warning:", "reader-property")
	client, err := c.newClient(kgo.DefaultProduceTopic(*topic), kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(timeout),
		kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(maxLine),
		kgo.MaxBufferedBytes(maxBuffered))
	if err != nil {
		return err
	}
	defer client.Close()
	// After a signal, the lines that have been read are still sent.
	sending := context.WithoutCancel(ctx)
	err = forEachLine(ctx, c.in, func(line string) error {
		record, err := format.parse(line)
		if err != nil {
			return err
		}
		if *sync {
			return client.ProduceSync(sending, record).FirstErr()
		}
		client.Produce(sending, record, func(_ *kgo.Record, err error) {
			if err != nil { // as in Kafka, it fails the tool only with --sync
				fmt.Fprintf(c.errs, "Error when sending message to topic %s: %v\n", *topic, err)
			}
		})
		return nil
	})
	return cmp.Or(err, client.Flush(sending))
}

// forEachLine calls do until the input or ctx ends.
func forEachLine(ctx context.Context, in io.Reader, do func(string) error) error {
	r, w := io.Pipe() // unlike standard input, it can be closed during a read
	defer r.Close()
	defer context.AfterFunc(ctx, func() { w.Close() })()
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	for n := 1; lines.Scan() && ctx.Err() == nil; n++ {
		if err := do(lines.Text()); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("cannot read a line of at most 1 MiB: %w", err)
	}
	return nil
}

// lineFormat says how a line becomes a record.
type lineFormat struct{ properties }

func newLineFormat() lineFormat {
	return lineFormat{properties{
		"parse.key": "false", "key.separator": "\t", "ignore.error": "false",
		"parse.headers": "false", "headers.delimiter": "\t", "headers.separator": ",", "headers.key.separator": ":",
		"null.marker": "\n", // no line has it
	}}
}

func (f lineFormat) parse(line string) (record *kgo.Record, err error) {
	record = new(kgo.Record)
	var headers []byte
	if f.on("parse.headers") {
		headers, line, err = f.cut(line, "headers.delimiter")
	}
	if err == nil && f.on("parse.key") {
		record.Key, line, err = f.cut(line, "key.separator")
	}
	record.Value = f.nullable(line)
	if err != nil || headers == nil {
		return record, err
	}
	for header := range strings.SplitSeq(string(headers), f.properties["headers.separator"]) {
		key, value, err := f.cut(header, "headers.key.separator")
		switch {
		case err != nil:
			return nil, err
		case key == nil:
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: header})
		default:
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(key), Value: f.nullable(value)})
		}
	}
	return record, nil
}

// cut splits text at the separator that a property names.
func (f lineFormat) cut(text, separator string) (field []byte, rest string, err error) {
	switch before, after, found := strings.Cut(text, f.properties[separator]); {
	case found:
		return f.nullable(before), after, nil
	case f.on("ignore.error"):
		return nil, text, nil
	}
	return nil, "", fmt.Errorf("the %s %q is missing", separator, f.properties[separator])
}

func (f lineFormat) nullable(text string) []byte {
	if text == f.properties["null.marker"] {
		return nil
	}
	return []byte(text)
}
