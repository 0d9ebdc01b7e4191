package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// MirrorSource returns the source with which a migration or a replica has tagged a topic of its request, or "".
// The request may then change the topic only while it is a mirror of that source.
func MirrorSource(tags *kmsg.Tags) string {
	source, _ := protocol.TaggedField(tags, mirror.SourceTag)
	return string(source)
}

// ChangeFenced calls change to change a topic. If the topic's tags in the request have a [MirrorSource], it does so
// only while the topic is a mirror of that source, and otherwise returns [backend.ErrNotMirror].
func ChangeFenced(ctx context.Context, topics backend.Topics, topic backend.Topic, tags *kmsg.Tags, change func() error) error {
	source := MirrorSource(tags)
	if store, ok := backend.As[mirror.Store](topics); ok && source != "" {
		return store.WhileMirror(ctx, topic.ID, source, change)
	}
	if source != "" && source != topic.Config.MirrorSource {
		return backend.ErrNotMirror
	}
	return change()
}
