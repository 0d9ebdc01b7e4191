package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"mime"
	"net/http"
	"unicode/utf8"

	"github.com/iggykafka/gateway/admin/internal/browse"
)

// downloadLimits keep a whole record, unless it has more headers than produce reads.
var downloadLimits = browse.Limits{Key: math.MaxInt, Value: math.MaxInt, Headers: 100_000, Header: math.MaxInt}

// attachment is what a builder returns to send a file instead of a page. Its content type
// never depends on the record, so a browser does not interpret it.
type attachment struct {
	name string
	data []byte
}

func (a attachment) response() response {
	return response{status: http.StatusOK, body: a.data, header: http.Header{
		"Content-Type":        {"application/octet-stream"},
		"Content-Disposition": {mime.FormatMediaType("attachment", map[string]string{"filename": a.name})},
	}}
}

// download returns the raw key or value of a record, or the whole record as JSON.
func (mp messagePages) download(ctx context.Context, r *http.Request) (any, error) {
	q, err := mp.records.messageRequest(ctx, r.URL.Query())
	if err != nil {
		return nil, err
	}
	e, err := mp.records.entry(ctx, q, browse.Query{Limits: downloadLimits})
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%s-%d-%d", q.topic.Name, e.Partition, e.Offset)
	switch part := q.values.Get("part"); {
	case e.Kind != browse.Record:
		return nil, &missing{fmt.Sprintf("Offset %d has no record to download: %s.", e.Offset, e.Kind)}
	case part == "key" && e.Key.Data != nil:
		return attachment{name + ".key", e.Key.Data}, nil
	case part == "value" && e.Value.Data != nil:
		return attachment{name + ".value", e.Value.Data}, nil
	case part != "":
		return nil, &missing{"The record has no such part, or it is null."}
	case len(e.Headers) < e.HeaderCount:
		return nil, &missing{"The record has too many headers. Download its key and value instead."}
	}
	text, err := json.Marshal(recordObject(q.topic.Name, e))
	return attachment{name + ".json", append(text, '\n')}, err
}

// jsonObject has the fields that consume --json prints and produce -f json reads.
type jsonObject map[string]any

// with sets a field to data: as a string, as null for nil, or as NAME_base64 beside a null if data is not UTF-8.
func (o jsonObject) with(name string, data []byte) jsonObject {
	o[name] = nil
	switch {
	case !utf8.Valid(data):
		o[name+"_base64"] = data
	case data != nil:
		o[name] = string(data)
	}
	return o
}

func recordObject(topic string, e browse.Entry) jsonObject {
	headers := []jsonObject{}
	for _, h := range e.Headers {
		headers = append(headers, jsonObject{"key": string(h.Name.Data)}.with("value", h.Value.Data))
	}
	o := jsonObject{"topic": topic, "partition": e.Partition, "offset": e.Offset, "timestamp": e.Timestamp, "headers": headers}
	return o.with("key", e.Key.Data).with("value", e.Value.Data)
}
