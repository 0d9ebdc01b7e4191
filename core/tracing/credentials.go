package tracing

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"net/url"
	"os"
	"strings"
)

// headersWith returns the headers of the environment, and basic authentication with the user of a URL. The exporter
// itself ignores that user, and reads the environment only if it is given no headers.
func headersWith(user *url.Userinfo) map[string]string {
	headers := map[string]string{}
	list := cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_HEADERS"), os.Getenv("OTEL_EXPORTER_OTLP_HEADERS"))
	for entry := range strings.SplitSeq(list, ",") {
		name, escaped, found := strings.Cut(entry, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(escaped)
		if found && name != "" && err == nil {
			headers[http.CanonicalHeaderKey(name)] = strings.TrimSpace(value)
		}
	}
	password, _ := user.Password()
	headers["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
	return headers
}
