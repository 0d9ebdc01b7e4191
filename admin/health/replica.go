package health

import (
	"encoding/json"
	"net/http"

	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// replica serves the status of a gateway with replica.source as JSON, with 503 if it is unhealthy.
// It is separate from /readyz, because a replica must stay ready when its source is lost. r may be nil.
func replica(r replicastatus.Reporter) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var status *replicastatus.Status
		if r != nil {
			status = r.Status(req.Context())
		}
		if status == nil {
			http.Error(w, "this gateway has no replica.source", http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		status.Redact()
		if !status.Healthy() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_ = json.NewEncoder(w).Encode(status) // the client has disconnected
	})
}
