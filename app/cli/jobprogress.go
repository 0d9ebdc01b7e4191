package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/app/internal/terminal"
)

// logProgressEvery is how often a command for failed jobs reports its progress where there is no terminal.
const logProgressEvery = 5 * time.Second

// jobProgress shows how many jobs a command has handled. A retry can take hours, so a log gets lines too.
type jobProgress struct {
	line     *terminal.Progress
	activity string
	log      io.Writer // nil on a terminal
	loggedAt time.Time
}

func startJobProgress(w io.Writer, activity string) *jobProgress {
	p := &jobProgress{line: terminal.StartProgress(w, activity), activity: activity, loggedAt: time.Now()}
	if !terminal.Is(w) {
		p.log = w
	}
	return p
}

// show reports that some jobs are done. It leaves out a total that is unknown or outdated.
func (p *jobProgress) show(done, total int64, remark string) {
	text := humanize.Comma(done)
	if total >= done {
		text += " of " + humanize.Comma(total)
	}
	text += remark
	p.line.Note(text)
	if p.log != nil && time.Since(p.loggedAt) >= logProgressEvery {
		fmt.Fprintf(p.log, "kafka-gateway: %s: %s\n", p.activity, text)
		p.loggedAt = time.Now()
	}
}
