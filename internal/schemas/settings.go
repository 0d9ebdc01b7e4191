package schemas

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Settings says how to reach a registry. Secrets are only ever in files.
type Settings struct {
	// URL is one address, or several with commas between them, which are tried in order.
	URL string
	// User and PasswordFile select basic authentication, and TokenFile a bearer token.
	User, PasswordFile, TokenFile string
	// CA, Certificate and Key are PEM files. Key may be empty if Certificate contains the key.
	CA, Certificate, Key string

	// Inherited applies where the settings above are empty. It may be nil.
	Inherited *Inherited

	// Local is used if no other setting names a registry. It may be nil.
	Local *Local

	// Timeout bounds one request, and Wait how long Decode waits for one schema.
	Timeout, Wait time.Duration
}

// Inherited holds what a command has already read for its connection to a cluster.
type Inherited struct {
	TLS            *tls.Config // may be nil
	User, Password string
}

// A SettingError says which setting is wrong. It never contains a secret.
type SettingError struct {
	// Setting is url, user, password_file, token_file, ca, certificate or key.
	Setting string
	Err     error
}

func (e *SettingError) Error() string { return e.Setting + ": " + e.Err.Error() }

func invalid(setting, text string) error { return &SettingError{setting, errors.New(text)} }

// urls does not quote an invalid URL, which may contain a password.
func (s Settings) urls() (urls []*url.URL, err error) {
	if strings.TrimSpace(s.URL) == "" {
		return nil, invalid("url", "is required with the registry's other settings")
	}
	for text := range strings.SplitSeq(s.URL, ",") {
		u, err := url.Parse(strings.TrimSpace(text))
		switch {
		case strings.Contains(text, "@"):
			return nil, invalid("url", "must not contain credentials; set a user and a password file")
		case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Host == "", u.RawQuery+u.Fragment != "", u.ForceQuery:
			return nil, invalid("url", "must be a URL such as http://localhost:8081 or https://registry.example.com")
		case u.Scheme == "http" && s.CA+s.Certificate != "":
			return nil, invalid("url", "must begin with https:// to use certificates")
		}
		urls = append(urls, u)
	}
	return urls, nil
}

// readFile also accepts a pipe.
func readFile(setting, name string) ([]byte, error) {
	content, err := smallfile.ReadStream(name, smallfile.MaxSize)
	if err != nil {
		return nil, &SettingError{setting, fmt.Errorf("%s %w", name, err)}
	}
	return smallfile.Text(content), nil
}

func (s Settings) tls() (*tls.Config, error) {
	if s.Inherited != nil && s.Inherited.TLS != nil && s.CA+s.Certificate+s.Key == "" {
		return s.Inherited.TLS, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.CA != "" {
		pem, err := readFile("ca", s.CA)
		if err != nil {
			return nil, err
		}
		c.RootCAs, err = smallfile.CertPool(pem)
		if err != nil {
			return nil, invalid("ca", s.CA+" "+err.Error())
		}
	}
	if s.Certificate == "" {
		if s.Key != "" {
			return nil, invalid("key", "needs a certificate")
		}
		return c, nil
	}
	certificate, err := readFile("certificate", s.Certificate)
	key := certificate
	if err == nil && s.Key != "" {
		key, err = readFile("key", s.Key)
	}
	if err != nil {
		return nil, err
	}
	pair, err := smallfile.KeyPair(certificate, key)
	if err != nil {
		return nil, &SettingError{"certificate", err}
	}
	c.Certificates = []tls.Certificate{pair}
	return c, nil
}

// authentication returns a function that adds the credentials to a request.
func (s Settings) authentication() (func(*http.Request) error, error) {
	switch {
	case s.TokenFile != "" && s.User+s.PasswordFile != "":
		return nil, invalid("token_file", "cannot be combined with a user or a password file")
	case s.TokenFile != "":
		token, err := secretFile("token_file", s.TokenFile)
		return func(req *http.Request) error {
			req.Header.Set("Authorization", "Bearer "+token())
			return nil
		}, err
	case s.User+s.PasswordFile == "" && s.Inherited != nil && s.Inherited.User != "":
		return func(req *http.Request) error {
			req.SetBasicAuth(s.Inherited.User, s.Inherited.Password)
			return nil
		}, nil
	case s.User == "" && s.PasswordFile == "":
		return nil, nil
	case s.User == "":
		return nil, invalid("user", "is required with a password file")
	case s.PasswordFile == "":
		return nil, invalid("password_file", "is required with a user")
	}
	password, err := secretFile("password_file", s.PasswordFile)
	return func(req *http.Request) error {
		req.SetBasicAuth(s.User, password())
		return nil
	}, err
}

// secretFile returns a function that rereads the file, so that the secret can be rotated. That
// function returns the last good value if the file is a pipe or has become invalid.
func secretFile(setting, name string) (func() string, error) {
	content, err := readFile(setting, name)
	if err != nil {
		return nil, err
	}
	first, err := smallfile.Line(content)
	if err != nil {
		return nil, invalid(setting, name+" "+err.Error())
	}
	var last atomic.Pointer[string]
	last.Store(&first)
	return func() string {
		text, _ := smallfile.ReadText(name, smallfile.MaxSize)
		if secret, err := smallfile.Line(text); err == nil {
			last.Store(&secret)
		}
		return *last.Load()
	}, nil
}
