package profile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// AddressVar is the environment variable with the addresses for a command without [Address].
const AddressVar = "KAFKA_GATEWAY_BOOTSTRAP"

// Selector chooses the profile for one set of connection flags.
type Selector struct {
	Environ []string
	// Side is "from" or "to" for the prefixed flags of migrate, and otherwise empty.
	Side string
}

// flag returns the side's name of a connection flag, as in "from-ca".
func (s Selector) flag(name string) string {
	if s.Side == "" {
		return name
	}
	return strings.TrimSuffix(s.Side+"-"+name, "-"+Address)
}

// variable returns the environment variable that names the profile.
func (s Selector) variable() string {
	return "KAFKA_GATEWAY_" + strings.ToUpper(strings.ReplaceAll(s.flag("profile"), "-", "_"))
}

// AddFlag adds the flag that names the profile to flags, which belong to c.
func (s Selector) AddFlag(c *cobra.Command, flags *pflag.FlagSet) {
	byDefault := s.variable()
	if s.Side == "" {
		byDefault += ", or the current profile"
	}
	flags.String(s.flag("profile"), "", fmt.Sprintf("`name` of a saved connection (default without --%s: %s)", s.flag(Address), byDefault))
	_ = c.RegisterFlagCompletionFunc(s.flag("profile"), s.Complete) // it fails only if the flag is missing
}

// Complete offers the names of the profiles to a shell.
func (s Selector) Complete(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	names, _ := StoreOf(s.Environ).Names() // an error would garble the line that the user is typing
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), cobra.ShellCompDirectiveNoFileComp
}

// Apply sets the connection flags that the command line leaves out to the values of the chosen
// profile. It returns a line that names the profile, or "" if none applies.
func (s Selector) Apply(flags *pflag.FlagSet) (note string, err error) {
	name, origin, err := s.choose(flags)
	if err != nil || origin == "" {
		return "", err
	}
	p, err := StoreOf(s.Environ).Get(name)
	if err != nil {
		return "", fmt.Errorf("%s: %w", origin, err)
	}
	overridden := s.overridden(flags)
	for flag, value := range p {
		switch own := flags.Lookup(s.flag(flag)); {
		case slices.Contains(overridden, flag):
		case strings.HasPrefix(flag, registry):
			// The profile's credentials are only for its own registry. Its flags do not count as
			// changed, so that a command can tell whether the user has asked for a registry.
			if own != nil && !flags.Changed(registry) {
				err = own.Value.Set(value)
			}
		default:
			err = flags.Set(s.flag(flag), value)
		}
		if err != nil {
			return "", fmt.Errorf("profile %s: the value of %s is invalid", name, flag)
		}
	}
	addresses, _ := flags.GetStringSlice(s.flag(Address))
	at := cmp.Or(s.Side, "at") + " " + strings.Join(addresses, ",")
	return escape.Text(fmt.Sprintf("kafka-gateway: note: using profile %s (%s)", name, at)) + "\n", nil
}

// choose returns the name of the profile to use. origin says what has selected it, for error messages: a flag, an
// environment variable, or "the current profile". origin is empty if no profile applies.
//
// If the command has an address from another source, a profile applies only if a flag names it. Otherwise the
// profile's password would go to a host for which the user never meant it. --command-config counts as such a source
// without being read: the file may have an address, and may be a pipe that must not be read twice.
func (s Selector) choose(flags *pflag.FlagSet) (name, origin string, err error) {
	fromVariable := config.Getenv(s.Environ, s.variable())
	addressInVariable := s.Side == "" && config.Getenv(s.Environ, AddressVar) != ""
	switch named := flags.Lookup(s.flag("profile")); {
	case named == nil:
		return "", "", nil
	case named.Changed:
		return named.Value.String(), "--" + named.Name, nil
	case flags.Changed(s.flag(Address)), flags.Changed(s.flag("command-config")):
		return "", "", nil
	case fromVariable != "" && addressInVariable:
		return "", "", fmt.Errorf("%s and %s are both set; unset one, or choose with --profile or --bootstrap", s.variable(), AddressVar)
	case fromVariable != "":
		return fromVariable, s.variable(), nil
	case addressInVariable, s.Side != "": // the current profile does not say which side it is
		return "", "", nil
	}
	if name, err = StoreOf(s.Environ).Current(); name == "" {
		return "", "", err
	}
	return name, "the current profile", err
}

// alternatives lists, for a flag on the command line, the other flags of a profile that it replaces.
var alternatives = map[string][]string{
	"user":                {"token-file"},
	"password-file":       {"token-file"},
	"token-file":          {"user", "password-file", "mechanism"},
	"cert":                {"key"},
	"registry-user":       {"registry-token-file"},
	"registry-token-file": {"registry-user", "registry-password-file"},
	"registry-cert":       {"registry-key"},
	"command-config":      {"tls", "ca", "cert", "key", "user", "password-file", "token-file", "mechanism"},
}

// overridden returns the flags of a profile that the command line overrides.
func (s Selector) overridden(flags *pflag.FlagSet) (names []string) {
	for _, name := range Flags {
		if flags.Changed(s.flag(name)) {
			names = append(append(names, name), alternatives[name]...)
		}
	}
	if tls := flags.Lookup(s.flag("tls")); tls.Changed && tls.Value.String() == "false" {
		names = append(names, "ca", "cert", "key") // each of them implies TLS
	}
	return names
}
