package history

import (
	"bufio"
	"context"
	_ "embed" // for the scripts
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/outputtest"
)

// librdkafkaCopier is the index of the copier in each group that librdkafka runs.
const librdkafkaCopier = 1

//go:embed librdkafka.py
var librdkafkaScript string

//go:embed restore.py
var restoreScript string

// connectionFailures would fill librdkafka's log.
var connectionFailures = regexp.MustCompile(`(?m)^.*\|FAIL\|.*\n`)

// scriptConfig is the script's argument.
type scriptConfig struct {
	Brokers, Topic string
	// WarmUp is a topic where a new producer can get its id.
	WarmUp string
	// KeyPrefixes holds one for each partition.
	KeyPrefixes []string
	// The first producer runs all the time. The others start during faults.
	Producers []scriptProducer
	Copiers   []scriptCopier
}

type scriptProducer struct {
	Name string
	ID   int
}

type scriptCopier struct{ Name, Group, Protocol string }

// scriptEvent is a line of the script's output. One of its fields is set.
type scriptEvent struct {
	Send     *Send
	Progress *struct {
		Client string
		Start  int64
	}
	Started bool
	Error   string
}

// startLibrdkafka runs librdkafka.py, which describes its commands.
func (w *Workload) startLibrdkafka(t testing.TB) {
	t.Helper()
	config := scriptConfig{Brokers: strings.Join(w.config.Brokers, ","), Topic: w.input.name, Copiers: []scriptCopier{}}
	config.WarmUp = w.createTopic(t, w.input.name+"-warm-up", 1, nil).name
	for partition := range int32(partitions) {
		config.KeyPrefixes = append(config.KeyPrefixes, KeyPrefix(partition))
	}
	for range 1 + producers {
		p := w.newProducer("librdkafka")
		config.Producers = append(config.Producers, scriptProducer{p.name, p.id})
		w.recorder.expect(p.name)
	}
	for _, job := range w.copies {
		if job.kind != "slow" {
			config.Copiers = append(config.Copiers, scriptCopier{job.copier(librdkafkaCopier), job.group(), job.kind})
			w.recorder.expect(job.copier(librdkafkaCopier))
		}
	}
	argument, err := json.Marshal(config)
	require.NoError(t, err)

	var log outputtest.Buffer
	cmd := exec.Command(w.config.Python, "-c", librdkafkaScript, string(argument))
	cmd.Stderr = &log
	commands, err := cmd.StdinPipe()
	require.NoError(t, err)
	events, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		if output := connectionFailures.ReplaceAllString(log.String(), ""); t.Failed() {
			t.Logf("the end of librdkafka's log:\n%s", output[max(0, len(output)-8<<10):])
		}
	})

	// A write fails only if the script has exited, which is reported below.
	started := make(chan struct{})
	w.starters = append(w.starters, func() {
		_, _ = fmt.Fprintln(commands, "start")
		<-started
	})
	w.clients.Go(func() {
		defer commands.Close()
		for w.recorder.rest(w.ctx, longPause) {
			_, _ = fmt.Fprintln(commands, w.recorder.now())
		}
	})
	w.clients.Go(func() {
		defer close(started)
		w.recordEvents(events, started)
		if err := cmd.Wait(); err != nil || w.ctx.Err() == nil {
			w.recorder.addError(fmt.Errorf("librdkafka.py has exited: %v", err))
		}
	})
}

func (w *Workload) recordEvents(events io.Reader, started chan<- struct{}) {
	for lines := bufio.NewScanner(events); lines.Scan(); {
		var event scriptEvent
		switch err := json.Unmarshal(lines.Bytes(), &event); {
		case event.Send != nil:
			w.recorder.addSend(*event.Send)
		case event.Progress != nil:
			w.recorder.addProgress(event.Progress.Client, event.Progress.Start)
		case event.Started:
			started <- struct{}{}
		case err != nil:
			w.recorder.addError(fmt.Errorf("librdkafka.py printed %q: %w", lines.Text(), err))
		default:
			w.recorder.addError(fmt.Errorf("librdkafka: %s", event.Error))
		}
	}
}

// restoreWithLibrdkafka reads the compacted topic. Unlike franz-go's, librdkafka's position does not
// pass a batch without records.
func (w *Workload) restoreWithLibrdkafka(t testing.TB) {
	t.Helper()
	retry(t, func(ctx context.Context) error {
		output, err := exec.CommandContext(ctx, w.config.Python, "-c", restoreScript,
			strings.Join(w.config.Brokers, ","), w.table.topic.name, fmt.Sprint(recoveryTimeout.Seconds()/3)).Output()
		if err != nil {
			return err
		}
		var restore Restore
		require.NoError(t, json.Unmarshal(output, &restore))
		w.recorder.addRestore(restore)
		return nil
	})
}
