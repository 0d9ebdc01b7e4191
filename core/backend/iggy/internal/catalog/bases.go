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

// A rewrite copies the older records of a compacted partition into another Iggy topic, the partition's base. The bases
// of one Kafka topic are in a stream of their own, so that permissions on the topic's stream do not extend to them.
// This file creates and deletes those streams. The partitions' leaders never do, so a late request of a leader cannot
// bring a deleted stream back.
//
// The stream's name is made of the topic's created_at and number, so it can be found after a rename, and without the
// journal. The name also has the topic's format, which could not be told from a log that has no messages left.

const baseStreamPrefix = "kafka-gateway-bases-"

// IsBaseStream reports whether name is that of a stream of bases.
func IsBaseStream(name string) bool { return strings.HasPrefix(name, baseStreamPrefix) }

// BaseStreamOf returns the name of a topic's stream of bases, given the topic's created_at, its number in its stream,
// and its topicconfig.Format.
func BaseStreamOf(created uint64, number uint32, format string) string {
	return fmt.Sprintf("%s%d-%d-%s", baseStreamPrefix, created, number, cmp.Or(format, topicconfig.FormatRecord))
}

// BaseStream returns the name of the stream that holds the topic's bases.
func (t *Topic) BaseStream() string {
	return BaseStreamOf(t.created, t.Slot.Number, topicconfig.FormatOf(t.Info.Overrides))
}

// hasBaseStream reports whether Iggy has a stream of bases for a listed topic, with the given format in its name.
func (c *Catalog) hasBaseStream(s *survey, l Listing, format string) (bool, error) {
	if c.caps.Segments == nil {
		return false, nil
	}
	names, err := s.streams()
	if driver.Code(err) == ierror.UnauthorizedCode { // a user who may not list streams cannot have created one
		return false, nil
	}
	return slices.Contains(names, BaseStreamOf(l.created, l.Slot.Number, format)), err
}

// createBaseStreams creates the stream of bases for each rewritten topic that lacks one; admin is held. It only logs a
// failure, and the next review tries again.
func (c *Catalog) createBaseStreams(ctx context.Context) {
	existing := sync.OnceValues(func() ([]string, error) { return c.deps.Server.StreamNames(ctx) })
	granted := sync.OnceValues(func() (map[uint32]string, error) {
		if !c.caps.InheritedPermissions {
			return nil, nil
		}
		return GrantedStreams(ctx, c.deps.Server)
	})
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

// createPrivateStream creates a stream on which no user has been granted permissions. It is encrypted if the stream
// named like is. granted returns the stream numbers whose permissions a new stream could inherit.
//
// Before 0.10, Iggy keeps the permissions on a deleted stream, and gives its number to the next new stream. If the new
// stream gets such a number, it is deleted again. An empty placeholder stream then takes the number, and the next
// attempt gets another.
func (c *Catalog) createPrivateStream(ctx context.Context, name, like string, granted func() (map[uint32]string, error)) error {
	users, err := granted()
	if err != nil && driver.Code(err) != ierror.UnauthorizedCode { // go on without the check; doctor asks for read_users
		return err
	}
	for range len(users) + 1 {
		if err := c.encryptLike(ctx, name, like); err != nil {
			return err
		}
		stream, err := c.deps.Server.EnsureStream(ctx, name)
		// Keep the stream if no user has permissions for its number, or if it has topics and so is not new.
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

// encryptLike creates the stream name as an encrypted stream if the stream like is encrypted, and otherwise does
// nothing.
func (c *Catalog) encryptLike(ctx context.Context, name, like string) error {
	if c.caps.Encryption == nil {
		return nil
	}
	if encrypted, err := c.caps.Encryption.Encrypted(ctx, like); err != nil || !encrypted {
		return err
	}
	return c.caps.Encryption.EnsureEncryptedStream(ctx, name)
}

// GrantedStreams returns the stream numbers on which any user has permissions, each with the name of one such user. It
// needs the permission read_users.
func GrantedStreams(ctx context.Context, server driver.Users) (map[uint32]string, error) {
	users, err := server.ListUsers(ctx)
	if err != nil {
		return nil, err
	}
	granted := map[uint32]string{}
	for _, name := range driver.UserNames(users) {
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

// deleteBases deletes the stream of bases of a deleted topic. It must run before the topic's state is removed, because
// it needs that to find the stream. It leaves the bases of a discarded topic, which may still exist.
func (c *Catalog) deleteBases(ctx context.Context, slot metastore.Slot, e entry) error {
	// If the overrides cannot be read, the stream stays, and doctor reports it.
	overrides, _ := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, e.ID))
	if e.discarded || !topicconfig.Rewrites(overrides) {
		return nil
	}
	format, _ := metastore.ReadFormat(c.deps.Meta, e.ID)
	name := BaseStreamOf(e.Created, slot.Number, format)
	switch err := c.deps.Server.DeleteStream(ctx, name); {
	case err == nil, driver.IsMissing(err):
	// An error without a code is not the server's answer, so the caller has to try again.
	case driver.Code(err) == 0:
		return fmt.Errorf("delete stream %s of a deleted topic: %w", name, err)
	default:
		c.deps.Log.Warn("Iggy keeps records of a deleted topic; delete this stream", zap.String("stream", name), zap.Error(err))
	}
	return nil
}

// recoverRewrites repairs the overrides after a loss of the journal; admin is held. If a topic that is about to be
// served has a stream of bases, but its overrides do not say that it is rewritten, it turns rewriting on again. The
// topic would otherwise be served without its older records.
func (c *Catalog) recoverRewrites(ctx context.Context, s *survey, created *creation) error {
	for _, f := range s.found {
		id := c.entries[f.Slot].ID
		if c.cache.get(id) != nil || created.isOf(f.Listing) {
			continue
		}
		overrides, err := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, id))
		if err != nil || topicconfig.Rewrites(overrides) {
			continue // buildTopic reports the error
		}
		format, _ := metastore.ReadFormat(c.deps.Meta, id)
		rewritten, err := c.hasBaseStream(s, f.Listing, format)
		if err != nil {
			return err
		}
		if !rewritten {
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
