package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/iggykafka/gateway/internal/util/parse"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file builds a connection's SASL mechanism from its flags and its --command-config file.

// loginSettings are the SASL settings of a properties file, or of the flags. Any may be missing.
type loginSettings struct {
	mechanism, user, password string
	// userHint and passwordHint name a likely mistake in those values, with its remedy.
	userHint, passwordHint string
	// otherModule is set if sasl.jaas.config has a login module that takes no password.
	otherModule bool
}

// applySASL sets s.login from the SASL flags, and takes what they lack from the properties. file is
// nil if the properties do not use SASL.
func (c Connection) applySASL(s *connectionSettings, file *loginSettings) (err error) {
	var login loginSettings
	switch {
	case c.TokenFile != "":
		return c.applyToken(s)
	case c.User != "" && c.PasswordFile != "":
		login.mechanism = file.mechanismForFlags()
	case file != nil:
		login = *file
	case c.User == "" && c.PasswordFile == "" && c.Mechanism == "":
		return nil
	default:
		return errors.New("SASL needs --user and --password-file, or --token-file")
	}
	if c.Mechanism != "" {
		login.mechanism, err = parsePasswordMechanism(c.Mechanism)
		if err != nil {
			return fmt.Errorf("--mechanism: %w", err)
		}
	}
	if c.User != "" {
		login.user, login.userHint = c.User, ""
	}
	if c.PasswordFile != "" {
		login.password, login.passwordHint, err = readSecretFile("--password-file", c.PasswordFile)
		if err != nil {
			return err
		}
	}
	s.login, err = login.build()
	if err != nil {
		return c.propertiesError(err) // the flags have been checked
	}
	s.user, s.loginHint = login.user, cmp.Or(login.userHint, login.passwordHint)
	return nil
}

// mechanismForFlags returns the mechanism to use if --user and --password-file are given without --mechanism. l has
// the settings of the properties file, and may be nil.
//
// If the file lacks a user or a password, the flags complete it, and its mechanism applies. If the file has both,
// the flags replace its user, and the result is SCRAM-SHA-512. The file's mechanism may not work for the new user:
// PLAIN, for example, may check Iggy's users instead of the gateway's.
func (l *loginSettings) mechanismForFlags() string {
	if l == nil || l.user != "" && l.password != "" {
		return mechanismSHA512
	}
	if _, err := parsePasswordMechanism(l.mechanism); err != nil {
		return mechanismSHA512
	}
	return l.mechanism
}

func parsePasswordMechanism(name string) (string, error) {
	return parse.Enum(name, mechanismPlain, mechanismSHA256, mechanismSHA512)
}

// build returns the SASL mechanism with the user's credentials. Its errors name properties.
func (l *loginSettings) build() (sasl.Mechanism, error) {
	switch {
	case l.mechanism == "":
		return nil, errors.New("sasl.mechanism: is missing; set PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
	case l.mechanism == "GSSAPI":
		return nil, errors.New("sasl.mechanism: GSSAPI is not supported")
	case l.mechanism == mechanismOAuth:
		return nil, errors.New("sasl.mechanism: OAUTHBEARER is not read from properties; use --token-file")
	case l.otherModule:
		return nil, errors.New("sasl.jaas.config: needs PlainLoginModule or ScramLoginModule")
	case l.user == "" || l.password == "":
		return nil, errors.New("needs a username and a password in sasl.jaas.config, or sasl.username and sasl.password")
	}
	mechanism, _ := parsePasswordMechanism(l.mechanism) // its error would quote a value of the file
	login := passwordLogin{user: l.user, password: l.password}
	switch mechanism {
	case mechanismPlain:
		login.Mechanism = saslplain.Auth{User: l.user, Pass: l.password}.AsMechanism()
	case mechanismSHA256:
		login.Mechanism = scram.Auth{User: l.user, Pass: l.password}.AsSha256Mechanism()
	case mechanismSHA512:
		login.Mechanism = scram.Auth{User: l.user, Pass: l.password}.AsSha512Mechanism()
	default:
		return nil, errors.New("sasl.mechanism: is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512")
	}
	return login, nil
}

// applyToken sets s.login from --token-file.
func (c Connection) applyToken(s *connectionSettings) (err error) {
	if c.User != "" || c.PasswordFile != "" || c.Mechanism != "" && !strings.EqualFold(c.Mechanism, mechanismOAuth) {
		return errors.New("--token-file uses OAUTHBEARER, and excludes --user, --password-file or another --mechanism")
	}
	if _, s.loginHint, err = readTokenFile(c.TokenFile); err != nil {
		return err
	}
	s.login = oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, _, err := readTokenFile(c.TokenFile)
		return oauth.Auth{Token: token}, err
	})
	return nil
}

// readTokenFile is readSecretFile for --token-file. Text around the token only causes a hint, because
// a plugin or another broker may accept tokens of any form.
func readTokenFile(name string) (token, hint string, err error) {
	const flag = "--token-file"
	content, err := readFile(name)
	if err != nil {
		return "", "", fmt.Errorf("%s: %w", flag, err)
	}
	token, hint, err = parseSecret(flag, name, content)
	mistake := tokenMistake(content)
	switch {
	case mistake == "":
		return token, hint, err
	case err != nil:
		return "", "", fmt.Errorf("%s: %s has %s", flag, name, mistake)
	}
	return token, fmt.Sprintf("%s %s has %s", flag, name, mistake), nil
}

// tokenMistake describes what a file seems to have besides a token, and the remedy. It returns "" if
// it finds nothing.
func tokenMistake(content []byte) string {
	text := strings.ToLower(strings.TrimSpace(string(content)))
	switch {
	case strings.HasPrefix(text, "{"):
		return "JSON, such as the provider's whole response; save only the token, as with jq -r .access_token"
	case strings.HasPrefix(text, `"`), strings.HasPrefix(text, "'"):
		return "the token in quotes; remove them, as jq -r does"
	case strings.HasPrefix(text, "bearer "), strings.HasPrefix(text, "authorization:"):
		return `"Bearer" before the token; save only the token`
	}
	return ""
}

// readSecretFile reads a file that holds one secret, and removes the line ending that editors add. It
// keeps trailing spaces, which may be part of a password. hint describes them, in case the secret is
// rejected.
func readSecretFile(flag, name string) (secret, hint string, err error) {
	content, err := readFile(name)
	if err != nil {
		return "", "", fmt.Errorf("%s: %w", flag, err)
	}
	return parseSecret(flag, name, content)
}

func parseSecret(flag, name string, content []byte) (secret, hint string, err error) {
	secret, err = smallfile.Line(content)
	if err != nil {
		return "", "", fmt.Errorf("%s: %s %w", flag, name, err)
	}
	if found := smallfile.TrailingBlanks(content); found != "" {
		hint = fmt.Sprintf("%s %s has %s; remove them", flag, name, found)
	}
	return secret, hint, nil
}
