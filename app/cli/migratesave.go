package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/salvage"
)

// migrateSave returns the "migrate save" command, which keeps a former primary's last records
// before that primary is emptied.
func migrateSave(o *migrateOptions) *cobra.Command {
	c := &cobra.Command{
		Use: "save DIRECTORY", Short: "Save the records of a former source that its replica never got", Args: requireOneName("directory"),
		Long: "Write the source's committed records that were never copied into a new directory, as one\n" +
			"file for each topic that has any, in the format of \"consume --json\". Run this after\n" +
			"\"migrate promote\", once the source is back but closed to its clients. It only reads the\n" +
			"source, and creates the topics of saved records that the target lacks. Empty the source\n" +
			"only if it exits with 0. The output names the files that you must not append, such as\n" +
			"those of compacted topics.",
		Example: "  kafka-gateway migrate save lost --from primary:9092 --to replica:9092\n" +
			"  kafka-gateway produce orders -f json -b replica:9092 < lost/orders.jsonl",
		RunE: func(c *cobra.Command, args []string) error {
			return o.do(c, "saving", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				files := &topicFiles{directory: args[0]}
				if err := os.Mkdir(files.directory, 0o700); err != nil {
					return nil, fmt.Errorf("%w; name a directory that does not exist yet", err)
				}
				saved, err := m.Save(ctx, files.write)
				if failed := files.close(); saved == nil || failed != nil {
					_ = os.Remove(files.directory) // unless it has files
					return nil, errors.Join(err, failed)
				}
				return migrateSaved{saved}, err
			})
		},
	}
	o.addSelection(c, "all")
	return c
}

// topicFiles writes records to a file for each topic. It has one file open at a time.
type topicFiles struct {
	directory, topic string
	file             *os.File
	buffer           *bufio.Writer
}

func (f *topicFiles) write(p cluster.Partition, r *cluster.Record) (err error) {
	if f.file == nil || p.Topic != f.topic {
		if err := f.close(); err != nil {
			return err
		}
		// O_EXCL keeps one topic from replacing another where file names ignore case.
		f.file, err = os.OpenFile(filepath.Join(f.directory, filepath.Base(p.Topic+".jsonl")), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		f.topic, f.buffer = p.Topic, bufio.NewWriter(f.file)
	}
	record := &kgo.Record{Topic: p.Topic, Partition: p.Index, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp), Key: r.Key, Value: r.Value}
	for h := r.Headers; h.Next(); {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Name), Value: h.Value})
	}
	return writeJSON(f.buffer, newJSONRecord(record, decoding{}), "")
}

// close syncs the open file, because it is about to be the only copy of its records.
func (f *topicFiles) close() error {
	file := f.file
	f.file = nil
	if file == nil {
		return nil
	}
	return errors.Join(f.buffer.Flush(), file.Sync(), file.Close())
}

// migrateSaved is the command's output.
type migrateSaved struct{ *salvage.Result }

func (s migrateSaved) table(t *table) {
	t.row("TOPIC", "RECORDS SAVED")
	for _, topic := range s.Topics {
		t.row(topic.Name, topic.Records)
	}
	showFindings(t, s.Findings, s.LeftOut)
	for _, topic := range s.Topics {
		if topic.Detail != "" {
			t.row(topic.Name + ": " + topic.Detail)
		}
	}
}
