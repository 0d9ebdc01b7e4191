package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// unparsedSchemas names the subjects with a schema that another registry has accepted, and that the
// gateway cannot parse.
func unparsedSchemas(ctx context.Context, client *kgo.Client, topics []string) (findings []Finding) {
	const check, explained = "schemas", 10
	if !slices.Contains(topics, store.TopicName) {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	stored, err := store.New(store.Kafka{Client: client}, nil, zap.NewNop()).Current(reading)
	if err != nil {
		return []Finding{found(check, Note, "cannot check the stored schemas: "+err.Error(), "this check needs READ on the topic "+store.TopicName)}
	}
	unparsed, err := stored.Unparsed(ctx)
	var subjects []string
	for i, v := range unparsed {
		subjects = append(subjects, v.Subject)
		if i < explained {
			findings = append(findings, found(check, Note, fmt.Sprintf("version %d of %s: %.200s", v.Version.Version, v.Subject, v.Err), ""))
		}
	}
	if subjects != nil {
		findings = slices.Insert(findings, 0, found(check, Warn,
			"the gateway cannot parse a schema of these subjects: "+strings.Join(subjects, ", ")+". Applications still get its ID and text, "+
				"but the gateway cannot compare a new version with it, and may not be able to validate or convert its records",
			"register a corrected version while the subject's compatibility is NONE, and soft-delete the old one once no producer uses it"))
	}
	if err != nil {
		findings = append(findings, found(check, Note, "there was not enough time to parse all stored schemas", ""))
	}
	return findings
}
