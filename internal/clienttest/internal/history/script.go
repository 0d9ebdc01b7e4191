package history

import (
	"bufio"
	"context"
	_ "embed" // for the scripts
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/outputtest"
)

//go:embed librdkafka.py
var librdkafkaScript string

//go:embed restore.py
var restoreScript string

//go:embed Workload.java
var javaSource []byte

// connectionFailures would fill a client's log.
var connectionFailures = regexp.MustCompile(`(?m)^.*(\|FAIL\||NetworkClient).*\n`)

// scriptConfig is the argument of a script, which runs the clients of another language.
//
// Each line of a script's input is either the workload's clock or "start", which starts the new
// producers. The clients do nothing while the clock stands still, and stop at the end of the input.
type scriptConfig struct {
	Brokers, Topic string
	// WarmUp is a topic where a new producer can get its id.
	WarmUp string
	// KeyPrefixes holds one for each partition.
	KeyPrefixes []string
	// The first producer is idempotent. The others start during faults in librdkafka, and are transactional in Java.
	Producers []scriptProducer
	Copiers   []scriptCopier
}

type scriptProducer struct {
	Name string
	ID   int
}

type scriptCopier struct{ Name, Group, Protocol string }

// scriptEvent is a line of a script's output. One of its fields is set.
type scriptEvent struct {
	Send        *Send
	Transaction *Transaction
	Failure     *Failure
	Progress    *struct {
		Client string
		Start  int64
	}
	Started bool
}

func (w *Workload) startLibrdkafka(t testing.TB) {
	t.Helper()
	config := w.newScriptConfig("librdkafka", 1+producers, librdkafkaCopier)
	config.WarmUp = w.createTopic(t, w.input.name+"-warm-up", 1, nil).name
	w.starters = append(w.starters, w.startScript(t, "librdkafka", config, w.config.Python, "-c", librdkafkaScript))
}

func (w *Workload) startJava(t testing.TB) {
	t.Helper()
	source := filepath.Join(t.TempDir(), "Workload.java")
	require.NoError(t, os.WriteFile(source, javaSource, 0o600))
	count := 1
	if w.config.Transactions {
		count += producers
	}
	start := w.startScript(t, "Java", w.newScriptConfig("Java", count, javaCopier), append(slices.Clip(w.config.Java), source)...)
	start() // Java has no new producers, but responds once it has compiled the source.
}

// newScriptConfig names a script's producers and its copier in each group, and expects them to make progress.
func (w *Workload) newScriptConfig(library string, producers, copier int) scriptConfig {
	config := scriptConfig{Brokers: strings.Join(w.config.Brokers, ","), Topic: w.input.name, Copiers: []scriptCopier{}}
	for partition := range int32(partitions) {
		config.KeyPrefixes = append(config.KeyPrefixes, KeyPrefix(partition))
	}
	for range producers {
		p := w.newProducer(library)
		config.Producers = append(config.Producers, scriptProducer{p.name, p.id})
		w.recorder.expect(p.name)
	}
	for _, job := range w.copies {
		if job.kind != "slow" {
			config.Copiers = append(config.Copiers, scriptCopier{job.copier(copier), job.group(), job.kind})
			w.recorder.expect(job.copier(copier))
		}
	}
	return config
}

// startScript returns a function that starts the script's new producers.
func (w *Workload) startScript(t testing.TB, library string, config scriptConfig, command ...string) (startProducers func()) {
	t.Helper()
	argument, err := json.Marshal(config)
	require.NoError(t, err)

	var log outputtest.Buffer
	cmd := exec.Command(command[0], append(command[1:], string(argument))...)
	cmd.Stderr = &log
	commands, err := cmd.StdinPipe()
	require.NoError(t, err)
	events, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		if output := connectionFailures.ReplaceAllString(log.String(), ""); t.Failed() {
			t.Logf("the end of %s's log:\n%s", library, output[max(0, len(output)-8<<10):])
		}
	})

	// A write fails only if the script has exited, which is reported below.
	started := make(chan struct{})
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
			w.recorder.addError(fmt.Errorf("the %s script has exited: %v", library, err))
		}
	})
	return func() {
		_, _ = fmt.Fprintln(commands, "start")
		<-started
	}
}

func (w *Workload) recordEvents(events io.Reader, started chan<- struct{}) {
	for lines := bufio.NewScanner(events); lines.Scan(); {
		var event scriptEvent
		switch err := json.Unmarshal(lines.Bytes(), &event); {
		case event.Send != nil:
			w.recorder.addSend(*event.Send)
		case event.Transaction != nil:
			w.recorder.addTransaction(*event.Transaction)
		case event.Failure != nil:
			w.recorder.addFailure(*event.Failure)
		case event.Progress != nil:
			w.recorder.addProgress(event.Progress.Client, event.Progress.Start)
		case event.Started:
			started <- struct{}{}
		default:
			w.recorder.addError(fmt.Errorf("a script printed %q: %v", lines.Text(), err))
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
