package app

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/xdg-go/stringprep"

	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/parse"
	"github.com/iggykafka/gateway/internal/util/smallfile"
	"github.com/iggykafka/gateway/security/users"
)

// scramCommand returns the "scram" command, which hashes a password for the users file. It needs no
// running gateway.
func (p program) scramCommand(ctx context.Context) *cobra.Command {
	var (
		onlyMechanism string
		iterations    int32
		mechanisms    = security.ScramMechanisms
	)
	c := &cobra.Command{
		Use: "scram NAME", Short: "Print a user's credentials for sasl.users_file",
		Long: "Print SCRAM credentials for the user NAME, in the format of sasl.users_file. The password\n" +
			"is read from the terminal, or from the first line of standard input.",
		Example: "  kafka-gateway scram admin >> users\n  kafka-gateway --sasl.users_file users ...",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("scram takes one name, and prompts for the password")
			}
			if err := users.CheckName(args[0]); err != nil {
				return fmt.Errorf("scram: %w", err)
			}
			if iterations < security.MinScramIterations || iterations > security.MaxScramIterations {
				return fmt.Errorf("--iterations: %d is out of range; set %d to %d", iterations, security.MinScramIterations, security.MaxScramIterations)
			}
			if onlyMechanism == "" {
				return nil
			}
			name, err := parse.Enum(onlyMechanism, "SCRAM-SHA-256", "SCRAM-SHA-512")
			if err != nil {
				return fmt.Errorf("--mechanism: %w", err)
			}
			mechanisms = slices.DeleteFunc(slices.Clone(mechanisms), func(m int8) bool { return security.ScramName(m) != name })
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			return p.writeCredentials(p.interruptible(ctx), args[0], mechanisms, iterations)
		},
	}
	c.Flags().StringVar(&onlyMechanism, "mechanism", "", "SCRAM-SHA-256 or SCRAM-SHA-512 (default: one line for each)")
	c.Flags().Int32Var(&iterations, "iterations", security.MinScramIterations, "number of hash iterations, 4096 to 16384; more slow down brute-force attacks")
	return c
}

// writeCredentials reads a password, and prints one line of the users file for each mechanism. The
// mechanisms are Kafka's numeric SCRAM types. The calls of printError are only warnings.
func (p program) writeCredentials(ctx context.Context, name string, mechanisms []int8, iterations int32) error {
	password, err := terminal.ReadPassword(ctx, p.in, p.err)
	if err != nil {
		return err
	}
	if prepared, err := stringprep.SASLprep.Prepare(password); err != nil || prepared != password {
		p.printError(errors.New("clients normalize some characters of this password differently; " +
			"an ASCII password works with all of them"))
	}
	if blanks := smallfile.TrailingBlanks([]byte(password)); blanks != "" {
		p.printError(fmt.Errorf("the password has %s, which clients must send too", blanks))
	}
	for _, mechanism := range mechanisms {
		line, err := scramLine(name, mechanism, iterations, password)
		if err != nil {
			return err
		}
		fmt.Fprintln(p.out, line)
	}
	return nil
}

// scramLine returns a line of the users file, with a new random salt. The salt has the same form as
// those of Kafka's tools and as the fake salts sent for unknown users.
func scramLine(name string, mechanism int8, iterations int32, password string) (string, error) {
	hash, salt := security.ScramHash(mechanism), []byte(strings.ToLower(rand.Text()))
	salted, err := pbkdf2.Key(hash, password, salt, int(iterations), hash().Size())
	if err != nil {
		return "", err
	}
	return users.FormatLine(name, mechanism, security.NewScramCredential(mechanism, salted, salt, iterations)), nil
}
