package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/health/expiry"
	"github.com/iggykafka/gateway/internal/schemas"
)

const (
	// lookupWait is how long a Produce request waits for the registry. The lookup goes on for
	// up to lookupTimeout, so that a retry finds its result.
	lookupWait    = 2 * time.Second
	lookupTimeout = 10 * time.Second
)

// Settings is the configuration section plugins.schemaregistry.
type Settings struct {
	Topics            []string `config:"topics" help:"The topics whose record values must match a schema in the registry. In a name, * matches any characters and ? matches one."`
	ExcludeTopics     []string `config:"exclude_topics" help:"Topics that are not validated even if they match, with the same wildcards. _schemas and __kafka_gateway_* never are."`
	SubjectStrategies []string `config:"subject_strategies" help:"The subjects that may hold a value's schema: topic_name (TOPIC-value), record_name (RECORD) or topic_record_name (TOPIC-RECORD). One match is enough."`
	URL               string   `config:"url" help:"The address of a Confluent-compatible schema registry, or several with commas between them. Without one, the built-in registry is used."`
	User              string   `config:"user" help:"The user name for basic authentication at the registry."`
	PasswordFile      string   `config:"password_file,path" help:"A file that contains only the user's password. It is reread for each request."`
	TokenFile         string   `config:"token_file,path" help:"A file that contains a bearer token for the registry. It is reread for each request."`
	CA                string   `config:"ca,path" help:"A PEM file with the CA certificates to trust for the registry, instead of the system's."`
	Certificate       string   `config:"certificate,path" help:"A PEM file with the client certificate for the registry."`
	Key               string   `config:"key,path" help:"A PEM file with the private key, if it is not in the certificate's file."`
}

// Validate reports a section that would validate nothing, or would show a password.
func (s Settings) Validate() error {
	switch {
	case strings.Contains(s.URL, "@"):
		return errors.New("url: must not contain credentials; set a user and a password file")
	case s.URL != "" && len(s.Topics) == 0:
		return errors.New("topics: is required with url")
	}
	for _, strategy := range s.strategies() {
		if strategy != schemas.TopicName && strategy != schemas.RecordName && strategy != schemas.TopicRecordName {
			return fmt.Errorf("subject_strategies: %q is not topic_name, record_name or topic_record_name", strategy)
		}
	}
	return nil
}

func (s Settings) strategies() (all []schemas.Strategy) {
	for _, name := range s.SubjectStrategies {
		all = append(all, schemas.Strategy(strings.ToLower(name)))
	}
	if all == nil {
		return []schemas.Strategy{schemas.TopicName}
	}
	return all
}

// Diagnose is called by doctor. It asks each server of the registry, and looks for the subjects of
// the topics that are named without wildcards.
func (s Settings) Diagnose(ctx context.Context) (warnings []string, err error) {
	if s.URL == "" {
		return nil, errors.ErrUnsupported
	}
	if warnings, err = schemas.Diagnose(ctx, s.client()); err != nil || !slices.Equal(s.strategies(), []schemas.Strategy{schemas.TopicName}) {
		return warnings, err
	}
	registry, err := s.open(nil)
	if err != nil {
		return warnings, err
	}
	defer registry.Close()
	for _, topic := range s.Topics {
		if strings.ContainsAny(topic, "*?") {
			continue
		}
		if missing, err := registry.LacksSubject(ctx, topic+"-value"); err != nil {
			return append(warnings, fmt.Sprintf("subject %s-value: %v", topic, err)), nil
		} else if missing {
			warnings = append(warnings, fmt.Sprintf("subject %s-value does not exist or may not be read, so every value for the topic is rejected", topic))
		}
	}
	return warnings, nil
}

// Service tells the gateway which certificates and token to watch for their expiry.
func (s Settings) Service() expiry.Service {
	return expiry.Service{Key: "plugins.schemaregistry", Addresses: strings.Split(s.URL, ","), CA: s.CA, Certificate: s.Certificate, TokenFile: s.TokenFile}
}

func (s Settings) client() schemas.Settings {
	return schemas.Settings{
		URL: s.URL, User: s.User, PasswordFile: s.PasswordFile, TokenFile: s.TokenFile, CA: s.CA, Certificate: s.Certificate, Key: s.Key,
		Timeout: lookupTimeout, Wait: lookupWait,
	}
}

// open returns a client for the URL, or else for the built-in registry, which may be nil.
func (s Settings) open(builtin *schemas.Local) (*schemas.Registry, error) {
	if s.URL == "" && builtin == nil {
		return nil, errors.New("plugins.schemaregistry.url: is required with topics, unless registry.listen turns on the built-in registry")
	}
	client := s.client()
	client.Local = builtin
	registry, err := schemas.Open(client)
	if err != nil {
		return nil, fmt.Errorf("plugins.schemaregistry.%w", err)
	}
	return registry, nil
}
