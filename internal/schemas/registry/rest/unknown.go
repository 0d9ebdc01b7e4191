package rest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// apicurioRoots begin the paths of Apicurio's API. Its clients leave out /apis/registry/v3 if their URL does.
var apicurioRoots = []string{"apis", "groups", "ids", "search"}

const onlyConfluent = "this registry speaks only Confluent's API, not Apicurio's; use Confluent's serializers, and a schema.registry.url without a path"

// apicurioError also has the fields that Apicurio's clients put into their exceptions.
type apicurioError struct {
	catalog.Error
	Status int    `json:"status"`
	Title  string `json:"title"`
	Detail string `json:"detail"`
}

// serveUnknown responds to a request that has no route.
func (a *API) serveUnknown(w http.ResponseWriter, r *http.Request) {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if !slices.Contains(apicurioRoots, first) {
		WriteError(w, unknownRoute(first, r.URL.Path))
		return
	}
	a.otherAPIs.Do(func() {
		a.log.Warn("a client has sent a request for Apicurio Registry: "+onlyConfluent,
			zap.String("client", r.RemoteAddr), zap.String("path", fmt.Sprintf("%.200s", r.URL.Path)))
	})
	const message = "HTTP 404 Not Found: " + onlyConfluent + "."
	write(w, http.StatusNotFound, apicurioError{catalog.Error{Code: http.StatusNotFound, Message: message}, http.StatusNotFound, message, message})
}

// unknownRoute returns 404 even for associations, which newer serializers try by default. first is the
// first segment of the path.
func unknownRoute(first, path string) error {
	feature := map[string]string{"exporters": "exporters", "dek-registry": "encryption keys", "associations": "associations"}[first]
	switch {
	case first == "contexts":
		return catalog.Unsupported("contexts")
	case strings.HasSuffix(path, "/metadata") || strings.HasSuffix(path, "/tags"):
		return catalog.Unsupported("metadata")
	case feature != "":
		return catalog.Errorf(http.StatusNotFound, "HTTP 404 Not Found: this registry does not support %s.", feature)
	}
	return catalog.Errorf(http.StatusNotFound, "HTTP 404 Not Found")
}
