package cli

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// adminClient is the admin client that commands use. It wraps kadm, which fails a whole request if
// authorization is denied for one resource, without identifying it. The methods here add the
// requested names to such an error. Methods that describe several resources instead set the error
// on each denied resource, as kadm does for other errors. A request without names, which means all
// resources, still fails as a whole.
type adminClient struct {
	*kadm.Client
	kgoClient *kgo.Client // the underlying client, for what kadm does not cover
}

// maxNamesInError is the maximum number of names in an error message.
const maxNamesInError = 5

// addNamesIfDenied adds the requested names to an authorization error, and returns other errors
// unchanged. names is empty for a request for all resources; the cluster then does not report which
// resource it denied.
func addNamesIfDenied(err error, names ...string) error {
	if !denied(err) {
		return err
	}
	if len(names) == 0 {
		return simplifyError(err)
	}
	return fmt.Errorf("%s: %w", list(names), simplifyError(err))
}

// list formats names for a message. It shows up to maxNamesInError of them, followed by "and N more".
func list(names []string) string {
	what := strings.Join(names[:min(len(names), maxNamesInError)], ", ")
	if more := len(names) - maxNamesInError; more > 0 {
		what = fmt.Sprintf("%s and %d more", what, more)
	}
	return what
}

// requestOneByOne sends a separate request for each name, to find out which ones are denied. It passes
// responses to onResponse and authorization errors to onDenied, and stops at any other error.
func requestOneByOne[T any](ctx context.Context, names []string, request func(context.Context, ...string) (T, error), onResponse func(T), onDenied func(name string, err error)) error {
	for _, name := range names {
		response, err := request(ctx, name)
		switch {
		case denied(err):
			onDenied(name, simplifyError(err))
		case err != nil:
			return err
		default:
			onResponse(response)
		}
	}
	return nil
}

// ListTopicsWithInternal wraps the kadm method. It sets Err on each topic that the user is not
// authorized to describe, instead of failing as a whole.
func (c adminClient) ListTopicsWithInternal(ctx context.Context, topics ...string) (kadm.TopicDetails, error) {
	found, err := c.Client.ListTopicsWithInternal(ctx, topics...)
	if !denied(err) || len(topics) == 0 {
		return found, addNamesIfDenied(err)
	}
	found = kadm.TopicDetails{}
	return found, requestOneByOne(ctx, topics, c.Client.ListTopicsWithInternal,
		func(one kadm.TopicDetails) { maps.Copy(found, one) },
		func(topic string, err error) { found[topic] = kadm.TopicDetail{Topic: topic, Err: err} })
}

// DescribeTopicConfigs wraps the kadm method. It sets Err on each topic whose configs the user is
// not authorized to describe, instead of failing as a whole.
func (c adminClient) DescribeTopicConfigs(ctx context.Context, topics ...string) (kadm.ResourceConfigs, error) {
	found, err := c.Client.DescribeTopicConfigs(ctx, topics...)
	if !denied(err) || len(topics) == 0 {
		return found, addNamesIfDenied(err)
	}
	found = nil
	err = requestOneByOne(ctx, topics, c.Client.DescribeTopicConfigs,
		func(one kadm.ResourceConfigs) { found = append(found, one...) },
		func(topic string, err error) { found = append(found, kadm.ResourceConfig{Name: topic, Err: err}) })
	return found, err
}

// The following methods wrap kadm's, and add the requested names to authorization errors. Callers
// of other kadm methods use addNamesIfDenied themselves.

func (c adminClient) ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	listed, err := c.Client.ListStartOffsets(ctx, topics...)
	return listed, addNamesIfDenied(err, topics...)
}

func (c adminClient) ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	listed, err := c.Client.ListEndOffsets(ctx, topics...)
	return listed, addNamesIfDenied(err, topics...)
}

func (c adminClient) ListOffsetsAfterMilli(ctx context.Context, ms int64, topics ...string) (kadm.ListedOffsets, error) {
	listed, err := c.Client.ListOffsetsAfterMilli(ctx, ms, topics...)
	return listed, addNamesIfDenied(err, topics...)
}

func (c adminClient) FetchOffsets(ctx context.Context, group string) (kadm.OffsetResponses, error) {
	fetched, err := c.Client.FetchOffsets(ctx, group)
	return fetched, addNamesIfDenied(err, group)
}
