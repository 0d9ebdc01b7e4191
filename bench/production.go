package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/iggykafka/gateway/app/cli"
)

// production gives the gateways that bench starts TLS, SCRAM and the durable coordinator. It implies -fsync.
type production struct {
	enabled                              bool
	certificate, key, user, passwordFile string
}

func (p *production) addFlags(flags *flag.FlagSet) {
	absolute := func(path *string) func(string) error { // a gateway runs in another directory
		return func(s string) (err error) {
			*path, err = filepath.Abs(s)
			return err
		}
	}
	flags.BoolVar(&p.enabled, "production", false, "give the gateways fsync, TLS and SCRAM")
	flags.Func("cert", "PEM file with the self-signed certificate of the gateways and Kafka, for -production", absolute(&p.certificate))
	flags.Func("key", "PEM file with its private key, for -production", absolute(&p.key))
	flags.StringVar(&p.user, "user", "", "SASL user name, for -production")
	flags.StringVar(&p.passwordFile, "password-file", "", "file that contains the SASL password, for -production")
}

// login returns the settings of the clients.
func (p production) login() (cli.Connection, error) {
	if p.enabled && (p.certificate == "" || p.key == "" || p.user == "" || p.passwordFile == "") {
		return cli.Connection{}, errors.New("-production requires -cert, -key, -user and -password-file")
	}
	return cli.Connection{CA: p.certificate, User: p.user, PasswordFile: p.passwordFile}, nil
}

// apply configures a gateway that has not started yet, and its clients.
func (p production) apply(ctx context.Context, s *localServer) error {
	login, err := p.login()
	if err != nil || !p.enabled {
		return err
	}
	if _, s.access, err = newAccess("sasl_ssl://"+s.addr, login); err != nil {
		return err
	}
	password, err := os.Open(p.passwordFile)
	if err != nil {
		return err
	}
	defer password.Close()
	scram := exec.CommandContext(ctx, s.cmd.Path, "scram", p.user)
	scram.Stdin = password
	credentials, err := scram.Output()
	if err != nil {
		return fmt.Errorf("%s scram: %w", s.shown, err)
	}
	s.cmd.Args = append(s.cmd.Args, "--groups.coordinator=durable",
		"--protocol=SASL_SSL", "--tls.certificate", p.certificate, "--tls.key", p.key, "--sasl.users_file=users")
	return os.WriteFile(filepath.Join(s.dir, "users"), credentials, 0o600)
}
