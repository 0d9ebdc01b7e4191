package logstart_test

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A client deletes the records before offset 20, while one node of a cluster lags.
func Example() {
	var audit logstart.Audit
	log := logstart.Facts{Now: time.Unix(1e9, 0), End: 90}
	poll := func(start int64) {
		log.Observe(message.Position(start), logstart.FirstMessage{}, log.Now)
		log.Number(message.Mark{Position: log.Start, Offset: start})
		fmt.Printf("start %d, lost %+v\n", start, audit.Judge(log))
		audit.AccountFor(log)
	}
	poll(0)

	log.Needed = 20
	log.Pin.Raise(20)
	nodes := []logstart.Replica{{Node: "a", Known: true, Stored: true, Offset: 19}, {Node: "b", Known: true}}
	fmt.Println(log.Pin.Begin(log.Start, nodes, log.Now))

	nodes[1].Stored, nodes[1].Offset = true, 19
	fmt.Println(log.Pin.Begin(log.Start, nodes, log.Now)) // this request gets no response
	fmt.Println(log.Pin.Begin(log.Start, nodes, log.Now.Add(time.Minute)))

	poll(20) // it has arrived after all
	poll(40) // somebody has removed files
	// Output:
	// start 0, lost {From:0 To:0}
	// no segment is deleted until every Iggy node has the consumer offset that limits deletions; start or reconnect b
	// <nil>
	// no segment is deleted while an unanswered request to delete some may still reach Iggy
	// start 20, lost {From:0 To:0}
	// start 40, lost {From:20 To:40}
}
