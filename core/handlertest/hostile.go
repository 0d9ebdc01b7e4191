package handlertest

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// Body is a malformed request body, without a request header. [Hostile] generates them.
type Body struct {
	// Fault says what is wrong and where, such as ".Topics is null" or "cut at byte 7".
	Fault string
	// Kind is the class of the error: "null" for an illegal null, "cut" for a truncated body, or the bytes of
	// an illegal length in hexadecimal.
	Kind string
	// Bytes is the encoded body.
	Bytes []byte
}

// Hostile returns malformed request bodies for one version of a handler's API, all of which the gateway must
// reject. Each has a null in a field that is not nullable, has a huge or negative length, or is truncated.
func Hostile(h handler.Handler, version int16) []Body {
	var out []Body
	for _, c := range countsOf(h, version) {
		if !c.nullable {
			out = append(out, Body{c.path + " is null", "null", c.with(c.null())})
		}
		for _, huge := range c.huge() {
			out = append(out, Body{fmt.Sprintf("%s has the count %x", c.path, huge), fmt.Sprintf("%x", huge), c.with(huge)})
		}
	}
	body := filled(h, version, three).AppendTo(nil)
	for n := range body {
		out = append(out, Body{fmt.Sprintf("cut at byte %d", n), "cut", body[:n]})
	}
	return out
}

// Legal returns four well-formed requests for one version of a handler's API. In the first three, every array
// has zero, one and three elements. In the fourth, every nullable string, byte slice and structure is null.
// The values are placeholders, so the requests decode but name nothing that exists.
func Legal(h handler.Handler, version int16) []kmsg.Request {
	var out []kmsg.Request
	for _, f := range []filling{empty, one, three, nulls} {
		out = append(out, filled(h, version, f))
	}
	return out
}
