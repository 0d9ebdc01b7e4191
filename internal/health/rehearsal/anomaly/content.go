package anomaly

import "fmt"

// The anomalies of a record's content.
const (
	Altered     Kind = "altered"      // a record was read with another key, headers or timestamp than it was sent with
	WrongLookup Kind = "wrong lookup" // a lookup by time did not find the first record at or after that time
)

// Content is a whole record, in a form that can be compared.
type Content struct {
	Value
	// Fields has the key, the value and the headers. It tells null from empty.
	Fields    string
	Timestamp int64
}

func (c Content) String() string { return fmt.Sprintf("%s at time %d", c.Fields, c.Timestamp) }

// Lookup is the result of a lookup by time. It includes aborted records and markers.
type Lookup struct {
	// Time is that of an acknowledged record, so the lookup must find one.
	Time int64
	Position
	Timestamp int64
}

// checkContents compares what was read with what franz-go's producers sent.
func (c *checker) checkContents() {
	sent := make(map[Value]Content, len(c.Sent))
	for _, content := range c.Sent {
		sent[content.Value] = content
	}
	for _, read := range c.Read {
		if original, ok := sent[read.Value]; ok && read != original {
			c.report(Altered, fmt.Sprintf("%v was read as %v", original, read))
		}
	}
}

func (c *checker) checkLookups() {
	timestamps := make(map[Value]int64, len(c.Read))
	for _, read := range c.Read {
		timestamps[read.Value] = read.Timestamp
	}
	for _, l := range c.Lookups {
		result := fmt.Sprintf("a lookup of time %d found %v with time %d", l.Time, l.Position, l.Timestamp)
		if l.Offset < 0 || l.Timestamp < l.Time {
			c.report(WrongLookup, result)
			continue
		}
		for _, r := range c.Log {
			ms := timestamps[r.Value]
			earlierMatch := r.Offset < l.Offset && ms >= l.Time
			wrongTimestamp := r.Offset == l.Offset && ms != l.Timestamp
			if r.Partition == l.Partition && (earlierMatch || wrongTimestamp) {
				c.report(WrongLookup, fmt.Sprintf("%s, but %v has time %d", result, r, ms))
				break
			}
		}
	}
}
