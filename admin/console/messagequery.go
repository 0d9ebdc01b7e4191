package console

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/payload"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// maxMerged is the most partitions that the message browser reads for one page.
const maxMerged = 64

// start is where browsing began. It also decides the order of all following pages.
type start string

const (
	atNewest start = "newest"
	atOldest start = "oldest"
	atOffset start = "offset"
	atTime   start = "time"
)

// messageQuery is the query string of the message browser.
type messageQuery struct {
	partitions []int32
	// A search covers a topic with more than maxMerged partitions in ranges of partitions, one after the other.
	// sweeping is set for such a search, and partitions is then the current range.
	sweeping bool
	// earlier is what the previous steps of a search have done.
	earlier searchTotals
	start   start
	offset  int64
	time    time.Time
	format  payload.Format
	// positions has an offset for each partition if the request follows a pager link. The
	// page then lies before or after these offsets.
	positions []int64
	backward  bool
	search    browse.Search
	// since has an offset for each partition if the request follows the topic. The page then has
	// the newest records from these offsets on.
	since []int64
}

// messageRequest is a request for either page of the message browser.
type messageRequest struct {
	messageQuery
	topic   backend.Topic
	values  url.Values // the parameters as they were typed
	invalid error      // set if they cannot be parsed; each page reports it in its own way
}

func parseMessageQuery(values url.Values, t backend.Topic) (q messageQuery, err error) {
	if q.format, err = parseFormat(values); err != nil {
		return q, err
	}
	if q.partitions, err = parsePartitions(values.Get("partition"), t); err != nil {
		return q, err
	}
	if err := q.parseStart(values); err != nil {
		return q, err
	}
	if q.search, err = parseSearch(values); err != nil {
		return q, err
	}
	allPartitions := strings.TrimSpace(values.Get("partition")) == ""
	q.sweeping = q.search.Text != "" && allPartitions && t.Partitions > maxMerged
	if q.sweeping {
		if q.partitions, err = parsePartitions(values.Get("first"), t); err != nil {
			return q, err
		}
		for next := q.partitions[0] + 1; next < t.Partitions && len(q.partitions) < maxMerged; next++ {
			q.partitions = append(q.partitions, next)
		}
	}
	if totals, err := parsePositions(values.Get("earlier"), 2); err == nil {
		q.earlier = searchTotals{totals[0], totals[1]}
	}
	q.backward = q.start == atNewest
	switch {
	case values.Has("since"):
		q.start, q.backward = atNewest, true
		q.since, err = parsePositions(values.Get("since"), len(q.partitions))
	case values.Has("before"):
		q.backward = true
		q.positions, err = parsePositions(values.Get("before"), len(q.partitions))
	case values.Has("after"):
		q.backward = false
		q.positions, err = parsePositions(values.Get("after"), len(q.partitions))
	}
	return q, err
}

func parseFormat(values url.Values) (payload.Format, error) {
	if values.Get("format") == "" {
		return payload.Auto, nil
	}
	format, err := parse.Enum(values.Get("format"), string(payload.Auto), string(payload.Text), string(payload.JSON), string(payload.Hex))
	if err != nil {
		return payload.Auto, fmt.Errorf("format: %w", err)
	}
	return payload.Format(format), nil
}

// parsePartitions returns the one partition that text names. An empty text selects all partitions, or only partition
// 0 if the topic has more than maxMerged.
func parsePartitions(text string, t backend.Topic) ([]int32, error) {
	if strings.TrimSpace(text) == "" {
		all := []int32{0}
		for i := int32(1); i < t.Partitions && t.Partitions <= maxMerged; i++ {
			all = append(all, i)
		}
		return all, nil
	}
	index, err := parse.Int(text, 32)
	if err != nil {
		return nil, fmt.Errorf("partition: %w", err)
	}
	if index < 0 || index >= int64(t.Partitions) {
		return nil, fmt.Errorf("partition: %d does not exist; the topic's last partition is %d", index, t.Partitions-1)
	}
	return []int32{int32(index)}, nil
}

func (q *messageQuery) parseStart(values url.Values) (err error) {
	offset, at := strings.TrimSpace(values.Get("offset")), strings.TrimSpace(values.Get("time"))
	switch {
	case offset != "" && at != "":
		return errors.New("enter an offset or a time, not both")
	case offset != "":
		q.start = atOffset
		q.offset, err = parseOffset(offset)
	case at != "":
		q.start = atTime
		if q.time, err = parse.Time(at); err != nil {
			return fmt.Errorf("time: %w", err)
		}
	case values.Get("from") == string(atOldest):
		q.start = atOldest
	default:
		q.start = atNewest
	}
	return err
}

// grouped matches a number as the console's tables write it.
var grouped = regexp.MustCompile(`^\d{1,3}(,\d{3})+$`)

func parseOffset(text string) (int64, error) {
	if grouped.MatchString(text) {
		text = strings.ReplaceAll(text, ",", "")
	}
	offset, err := parse.Int(text, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("offset: %w", err)
	case offset < 0:
		return 0, fmt.Errorf("offset: %d is negative", offset)
	}
	return offset, nil
}

// parsePositions parses one offset for each partition, with dots between them, such as 17.0.42.
func parsePositions(text string, partitions int) ([]int64, error) {
	var positions []int64
	for field := range strings.SplitSeq(text, ".") {
		position, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return nil, errors.New("the link has an invalid position; start again")
		}
		positions = append(positions, position)
	}
	if len(positions) != partitions {
		return nil, errors.New("the link does not match the topic's partitions; start again")
	}
	return positions, nil
}

func formatPositions(positions []int64) string {
	fields := make([]string, len(positions))
	for i, position := range positions {
		fields[i] = strconv.FormatInt(position, 10)
	}
	return strings.Join(fields, ".")
}

// linkWith returns the address of a page with some parameters changed. changes alternates
// between names and values. Parameters with empty values are left out.
func linkWith(page string, values url.Values, changes ...string) string {
	values = maps.Clone(values)
	for i := 1; i < len(changes); i += 2 {
		values.Set(changes[i-1], changes[i])
	}
	maps.DeleteFunc(values, func(name string, _ []string) bool { return values.Get(name) == "" })
	return Root + page + "?" + values.Encode()
}
