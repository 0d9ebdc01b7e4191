package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Each rewritten topic has a stream for its bases. Permissions on the topic's own stream do not extend
// to it, and its name follows from Iggy's identity of the topic, so it is found after a rename and without
// the journal. The name also has the topic's format, which a log without messages does not show.
// Only the catalog creates and deletes it: a leader's late request cannot bring it back.

const baseStreamPrefix = "kafka-gateway-bases-"

// IsBaseStream reports whether a stream has such a name.
func IsBaseStream(name string) bool { return strings.HasPrefix(name, baseStreamPrefix) }

// BaseStreamOf returns the name for a topic's created_at, its number in its stream, and its topicconfig.Format.
func BaseStreamOf(created uint64, number uint32, format string) string {
	return fmt.Sprintf("%s%d-%d-%s", baseStreamPrefix, created, number, cmp.Or(format, topicconfig.FormatRecord))
}

// BaseStream returns the name of the stream that holds the topic's bases.
func (t *Topic) BaseStream() string {
	return BaseStreamOf(t.created, t.Slot.Number, topicconfig.FormatOf(t.Info.Overrides))
}

// hasBaseStream reports whether a topic of a survey has the stream for a format.
func (c *Catalog) hasBaseStream(s *survey, l Listing, format string) (bool, error) {
	if c.caps.Segments == nil {
		return false, nil
	}
	names, err := s.streams()
	if driver.Code(err) == ierror.UnauthorizedCode { // such a user cannot have created one
		return false, nil
	}
	return slices.Contains(names, BaseStreamOf(l.created, l.Slot.Number, format)), err
}

// createBaseStreams creates the streams that are missing; admin is held. The next review tries again.
func (c *Catalog) createBaseStreams(ctx context.Context) {
	existing := sync.OnceValues(func() ([]string, error) { return c.deps.Server.StreamNames(ctx) })
	granted := sync.OnceValues(func() (map[uint32]string, error) { return GrantedStreams(ctx, c.deps.Server) })
	for _, t := range c.cache.all() {
		if !t.Info.Config.Rewrite {
			continue
		}
		names, err := existing()
		if err == nil && !slices.Contains(names, t.BaseStream()) {
			err = c.createPrivateStream(ctx, t.BaseStream(), t.At.Stream, granted)
		}
		if err != nil {
			c.deps.Log.Warn("a topic cannot be rewritten yet, because Iggy has not created a stream for it; the gateway's user needs the global permission manage_streams",
				zap.String("topic", t.Info.Name), zap.Error(err))
			return
		}
	}
}

// createPrivateStream creates a stream on which no user has permissions of its own. Iggy reuses the number of a
// deleted stream, and keeps the permissions on it. Such a number goes to an empty stream instead.
// The stream is encrypted if the one that it is like is.
func (c *Catalog) createPrivateStream(ctx context.Context, name, like string, granted func() (map[uint32]string, error)) error {
	users, err := granted()
	if err != nil && driver.Code(err) != ierror.UnauthorizedCode { // doctor asks for read_users
		return err
	}
	for range len(users) + 1 {
		if err := c.encryptLike(ctx, name, like); err != nil {
			return err
		}
		stream, err := c.deps.Server.EnsureStream(ctx, name)
		if err != nil || users[stream.Id] == "" || stream.TopicsCount > 0 {
			return err
		}
		if err := c.deps.Server.DeleteStream(ctx, name); err != nil {
			return err
		}
		if _, err := c.deps.Server.EnsureStream(ctx, fmt.Sprint("kafka-gateway-unused-", stream.Id)); err != nil {
			return err
		}
	}
	return errNoCensus
}

// encryptLike creates an encrypted stream if another one is encrypted.
func (c *Catalog) encryptLike(ctx context.Context, name, like string) error {
	if c.caps.Encryption == nil {
		return nil
	}
	if encrypted, err := c.caps.Encryption.Encrypted(ctx, like); err != nil || !encrypted {
		return err
	}
	return c.caps.Encryption.EnsureEncryptedStream(ctx, name)
}

// GrantedStreams returns a user for each stream number on which any has permissions. It needs read_users.
func GrantedStreams(ctx context.Context, server driver.Users) (map[uint32]string, error) {
	names, err := server.UserNames(ctx)
	if err != nil {
		return nil, err
	}
	granted := map[uint32]string{}
	for _, name := range names {
		user, err := server.User(ctx, name)
		if err != nil && !errors.Is(err, driver.ErrNoUser) {
			return nil, err
		}
		if user.Permissions != nil {
			for id := range user.Permissions.Streams {
				granted[uint32(id)] = name // #nosec G115 -- decoded from 32 bits
			}
		}
	}
	return granted, nil
}

// deleteBases deletes the stream of a deleted topic, before the journal forgets the topic.
func (c *Catalog) deleteBases(ctx context.Context, slot metastore.Slot, e entry) error {
	overrides, _ := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, e.ID)) // doctor names what is left
	if e.discarded || !topicconfig.Rewrites(overrides) {
		return nil
	}
	format, _ := metastore.ReadFormat(c.deps.Meta, e.ID)
	name := BaseStreamOf(e.Created, slot.Number, format)
	switch err := c.deps.Server.DeleteStream(ctx, name); {
	case err == nil, driver.IsMissing(err):
	case driver.Code(err) == 0:
		return fmt.Errorf("delete stream %s of a deleted topic: %w", name, err)
	default:
		c.deps.Log.Warn("Iggy keeps records of a deleted topic; delete this stream", zap.String("stream", name), zap.Error(err))
	}
	return nil
}

// recoverRewrites turns rewriting on again for the topics that are about to be served and have bases, if the
// journal has lost that config; admin is held.
func (c *Catalog) recoverRewrites(ctx context.Context, s *survey) error {
	for _, f := range s.found {
		id := c.entries[f.Slot].ID
		if c.cache.get(id) != nil || metastore.PendingKey(f.At) == metastore.PendingKey(c.created) {
			continue
		}
		overrides, err := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, id))
		if err != nil || topicconfig.Rewrites(overrides) {
			continue // describe reports the error
		}
		format, _ := metastore.ReadFormat(c.deps.Meta, id)
		if rewritten, err := c.hasBaseStream(s, f.Listing, format); err != nil {
			return err
		} else if !rewritten {
			continue
		}
		overrides = topicconfig.WithRewrite(overrides)
		if err := c.deps.Meta.Commit(ctx, append(c.deps.Meta.RaiseVersion(overrides), metastore.SetOverrides(id, overrides))); err != nil {
			return err
		}
		c.deps.Log.Warn("the internal stream did not know that a topic is rewritten; if it was lost, restore it", zap.String("topic", f.name))
	}
	return nil
}
