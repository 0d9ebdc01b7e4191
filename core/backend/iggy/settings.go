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

// SharedSettings are further settings on which the gateways of one internal stream should agree. A store always
// compares Config.Stream, the topic map and Config.SoleWriter.
//
// SharedSettings also remembers that its gateway has passed the comparison. A program that starts a new store after the
// loss of a lease should therefore pass the same pointer. The gateway is then not refused because of another gateway
// that has started with different settings since.
type SharedSettings struct {
	// Values has the settings by configuration key. They are stored in Iggy and logged, so they must not be secret.
	Values map[string]string

	admitted atomic.Bool
}

// newGate returns the agreement.Gate that compares this gateway's settings with those in the journal. shared may be
// nil.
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
