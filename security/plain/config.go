package plain

// Config is the section "sasl.plain".
type Config struct {
	// Passwords selects how PLAIN passwords are verified (default auto). "scram"
	// checks them against the users' SCRAM credentials. "iggy" checks them against the
	// Iggy server's users. "auto" means iggy if authorization.authorizer is iggy, and
	// scram otherwise. A custom build can add other choices.
	Passwords string `config:"passwords"`
}

const (
	// Auto selects the password source that declares itself the default (Candidate.Auto), or
	// else Scram.
	Auto = "auto"
	// Scram is the password source that checks passwords against SCRAM credentials.
	Scram = "scram"
)

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Passwords: Auto} }
