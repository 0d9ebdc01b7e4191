package active

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

const (
	maxSecretFile = 64 << 10
	secretAdvice  = `create one with "openssl rand -base64 32", and give every gateway a copy`
)

// Secrets are all the secrets that a process has read. They outlast its fx graphs, so that a gateway that has lost its
// lease can join again even if its files have since been changed or removed. The zero value has none.
type Secrets struct{ known [][]byte }

// load adds the secrets that the files have now, and returns all. Only the first call can fail.
func (s *Secrets) load(c Config) ([][]byte, error) {
	secrets, _, err := c.secrets()
	if err != nil && s.known == nil {
		return nil, err
	}
	for _, secret := range secrets {
		if !slices.ContainsFunc(s.known, func(known []byte) bool { return bytes.Equal(known, secret) }) {
			s.known = append(s.known, secret)
		}
	}
	return s.known, nil
}

// secrets reads the files. A secret is a whole file, which may have several lines, without its final line ends.
// Trailing spaces and tabs are part of the secret, but the secret without them is
// accepted too. blanks has a warning for each file that ends in more white space than one line end.
func (c Config) secrets() (secrets [][]byte, blanks []string, err error) {
	read := func(key, path string) error {
		content, err := smallfile.ReadText(path, maxSecretFile)
		if err != nil {
			return fmt.Errorf("%s: %s %w", key, path, err)
		}
		secret := smallfile.Whole(content)
		if len(secret) < peer.MinSecret {
			return fmt.Errorf("%s: the secret in %s has %d bytes and needs at least %d; %s", key, path, len(secret), peer.MinSecret, secretAdvice)
		}
		secrets = append(secrets, secret)
		if found := smallfile.TrailingBlanks(content); found != "" {
			blanks = append(blanks, fmt.Sprintf("%s: %s has %s", key, path, found))
		}
		if trimmed := bytes.TrimRight(secret, smallfile.Blanks); len(trimmed) < len(secret) && len(trimmed) >= peer.MinSecret {
			secrets = append(secrets, trimmed)
		}
		return nil
	}
	if c.SecretFile == "" {
		return nil, nil, errors.New("scale_out.secret_file: is required with scale_out.enabled; " + secretAdvice)
	}
	err = read("scale_out.secret_file", c.SecretFile)
	if c.SecondSecretFile != "" {
		err = errors.Join(err, read("scale_out.second_secret_file", c.SecondSecretFile))
	}
	return secrets, blanks, err
}
