package handlertest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/test/scenariotest"
)

// Env is the handler that one file of [Scenarios] runs against, with its fixtures.
type Env struct {
	// Handler gets the file's requests.
	Handler handler.Handler
	// Call is passed with every request. A zero MaxFrame means 100 MiB.
	Call handler.Call
	// Commands are the commands that the file may use besides "request", by name, to prepare or inspect state.
	// Each returns the text that is compared with the expected output.
	Commands map[string]func(t *testing.T, d *datadriven.TestData) string
	// Normalize, if not nil, rewrites each command's output before it is compared. Use it to mask values that
	// differ between runs, such as random IDs.
	Normalize func(string) string
}

// Scenarios runs each golden file in dir as a subtest, against a new [Env] from open. A file is a list of
// commands with their expected output, in the format of github.com/cockroachdb/datadriven. "go test -rewrite"
// replaces the expected output with the actual one, so review its diff.
//
//	request version=5
//	{"Groups": ["g"]}
//	----
//	Groups:
//	- Group: "g"
//	  State: "Dead"
//
// The command "request" takes a request in the JSON notation of [ParseRequest], and its output is the text
// that [Answer] returns.
//
// By default, a request has the Access of Env.Call, which allows everything if it is nil. The arguments
// "allow" and "deny" give it an [Access] instead, with permissions in the form of [ParseRight]:
//
//	request version=5 allow=(read:topic:a,describe:group:g)
//	request version=5 allow=none
//	request version=5 allow=all deny=(alter:cluster) asked
//
// "deny" without "allow" allows everything else. "asked" prints each check that the handler has made, after
// the response. The test fails if such a request causes a check that the handler does not declare (see
// [handler.Check]).
//
// If dir is "testdata", Scenarios also sends the [Legal] requests of every version from a caller without
// permissions. It then fails if the handler has made an undeclared check, or has never made a declared one.
func Scenarios(t *testing.T, dir string, open func(t *testing.T) Env) {
	t.Helper()
	open = withFrame(open)
	checks := &authorization{files: countFiles(t, dir)}
	scenariotest.Walk(t, dir, func(t *testing.T, path string) {
		env := open(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			out := ""
			if command, ok := env.Commands[d.Cmd]; ok {
				out = command(t, d)
			} else if d.Cmd == "request" {
				out = checks.request(t, env, d)
			} else {
				d.Fatalf(t, "unknown command %s", d.Cmd)
			}
			if env.Normalize != nil {
				out = env.Normalize(out)
			}
			return strings.TrimRight(out, "\n") + "\n"
		})
		checks.done()
	})
	if dir == "testdata" {
		checks.conform(t, open)
	}
}

// withFrame wraps open so that a MaxFrame of 0 becomes 100 MiB.
func withFrame(open func(*testing.T) Env) func(*testing.T) Env {
	return func(t *testing.T) Env {
		env := open(t)
		if env.Call.MaxFrame == 0 {
			env.Call.MaxFrame = 100 << 20
		}
		return env
	}
}

func request(t *testing.T, env Env, d *datadriven.TestData) string {
	var version int
	d.ScanArgs(t, "version", &version)
	req := env.Handler.NewRequest()
	req.SetVersion(int16(version))
	if err := ParseRequest(d.Input, req); err != nil {
		d.Fatalf(t, "%v", err)
	}
	return Answer(context.Background(), env.Handler, env.Call, req)
}

// Answer passes a request to a handler as the gateway would, and returns the outcome as text. It encodes req
// at the version that is set on it, checks the bytes against the handler's schema, decodes them and calls
// Handle. The text is one of these:
//
//   - The response after a [RoundTrip], as [FormatResponse] prints it.
//   - "no reply", if the handler returned neither a response nor an error.
//   - "close: " and the handler's error, for which the gateway would close the connection.
//   - "refused: " and the reason, if the schema or the codec rejected the request.
//   - "undecodable response: " and the codec's error.
//
// Answer passes call on unchanged, so set its MaxFrame.
func Answer(ctx context.Context, h handler.Handler, call handler.Call, req kmsg.Request) string {
	body := req.AppendTo(nil)
	if _, err := h.Spec().Schema.Check(req.GetVersion(), body, fuzzMemory); err != nil {
		return "refused: " + err.Error()
	}
	decoded := h.NewRequest()
	decoded.SetVersion(req.GetVersion())
	if err := decoded.ReadFrom(body); err != nil {
		return "refused: " + err.Error()
	}
	resp, err := h.Handle(ctx, call, decoded)
	switch {
	case err != nil:
		return "close: " + err.Error()
	case resp == nil:
		return "no reply"
	}
	back, err := RoundTrip(resp, req.GetVersion())
	if err != nil {
		return fmt.Sprintf("undecodable response: %v", err)
	}
	return FormatResponse(back)
}

// RoundTrip returns a response as a client would receive it. It sets the version on resp, encodes it and
// decodes the bytes into a new response. Fields that the version lacks therefore have their defaults, and an
// empty array that is not nullable becomes nil.
func RoundTrip(resp kmsg.Response, version int16) (kmsg.Response, error) {
	resp.SetVersion(version)
	back := resp.RequestKind().ResponseKind()
	back.SetVersion(version)
	return back, back.ReadFrom(resp.AppendTo(nil))
}

// Size sets the version on resp, and returns its encoded size in bytes. That includes the response header but
// not the 4-byte length prefix, so it is the size that the MaxFrame of a [handler.Call] limits.
func Size(resp kmsg.Response, version int16) int {
	resp.SetVersion(version)
	size := 4 + len(resp.AppendTo(nil))
	if resp.IsFlexible() {
		size++
	}
	return size
}
