package schemaregistry

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/feature/schemas"
)

const (
	// lookupWait is how long a Produce request waits for the registry. The lookup goes on for
	// up to lookupTimeout, so that a retry finds its result.
	lookupWait    = 2 * time.Second
	lookupTimeout = 10 * time.Second
)

// Settings is the configuration section plugins.schemaregistry.
type Settings struct {
	Topics       []string `config:"topics" help:"The topics whose record values must match a schema of the subject TOPIC-value. In a name, * matches any characters and ? matches one."`
	URL          string   `config:"url" help:"The address of a Confluent-compatible schema registry, or several with commas between them."`
	User         string   `config:"user" help:"The user name for basic authentication at the registry."`
	PasswordFile string   `config:"password_file,path" help:"A file that contains only the user's password. It is reread for each request."`
	TokenFile    string   `config:"token_file,path" help:"A file that contains a bearer token for the registry. It is reread for each request."`
	CA           string   `config:"ca,path" help:"A PEM file with the CA certificates to trust for the registry, instead of the system's."`
	Certificate  string   `config:"certificate,path" help:"A PEM file with the client certificate for the registry."`
	Key          string   `config:"key,path" help:"A PEM file with the private key, if it is not in the certificate's file."`
}

// Validate reports a section that would validate nothing, or would show a password.
func (s Settings) Validate() error {
	switch {
	case strings.Contains(s.URL, "@"):
		return errors.New("url: must not contain credentials; set a user and a password file")
	case s.URL == "" && len(s.Topics) > 0:
		return errors.New("url: is required with topics")
	case s.URL != "" && len(s.Topics) == 0:
		return errors.New("topics: is required with url")
	}
	return nil
}

func (s Settings) open() (*schemas.Registry, error) {
	registry, err := schemas.Open(schemas.Settings{
		URL: s.URL, User: s.User, PasswordFile: s.PasswordFile, TokenFile: s.TokenFile, CA: s.CA, Certificate: s.Certificate, Key: s.Key,
		Timeout: lookupTimeout, Wait: lookupWait,
	})
	if err != nil {
		return nil, fmt.Errorf("plugins.schemaregistry.%w", err)
	}
	return registry, nil
}
