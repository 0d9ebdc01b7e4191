package iggy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/agreement"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
)

// SharedSettings are what a gateway compares with the others of its internal stream, besides
// Config.Stream, the topic map and Config.SoleWriter. A program that starts a new store after the
// loss of a lease passes the same pointer, so that it is not refused as a newcomer would be.
type SharedSettings struct {
	// Values are by configuration key. They are stored in Iggy, and logged.
	Values map[string]string

	admitted atomic.Bool
}

// newGate returns the gate for a configuration. shared may be nil.
func newGate(cfg Config, names catalog.Names, shared *SharedSettings, log *zap.Logger) *agreement.Gate {
	if shared == nil {
		shared = new(SharedSettings)
	}
	settings := agreement.Settings{}
	maps.Copy(settings, shared.Values)
	maps.Copy(settings, agreement.Settings{
		agreement.Stream: names.DefaultStream(), "iggy.sole_writer": strconv.FormatBool(cfg.SoleWriter),
		"iggy.topic_map": cfg.TopicMap, "iggy.topic_map_file": "", "iggy.format": cmp.Or(cfg.Format, formats[0]),
	})
	if file, _ := cfg.topicMapFile(); len(file.Topics) > 0 {
		settings["iggy.topic_map_file"] = fmt.Sprintf("entries with the digest %.4x", sha256.Sum256(fmt.Append(nil, file.Topics)))
	}
	return &agreement.Gate{
		Settings: settings, Streams: names.Streams(), Accepted: cfg.acceptedChanges(), Shared: cfg.Standby, Admitted: &shared.admitted, Log: log,
	}
}

func (c Config) acceptedChanges() []string {
	return strings.Fields(strings.ReplaceAll(c.AcceptChanges, ",", " "))
}
