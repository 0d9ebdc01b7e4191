package doctor

import (
	"fmt"

	"github.com/iggykafka/gateway/internal/util/permissions"
)

// File is a file or directory that other users of the machine should not have access to.
type File struct {
	Key  string // the configuration key that names it, such as "sasl.users_file"
	Path string
	// Secret is set if other users must not be able to read the file. Write access is reported for
	// every file, secret or not, because these files control authentication or authorization.
	Secret bool
}

// permissions reports the files that are world-writable, or secret and world-readable.
func (s Setup) permissions() (findings []Finding) {
	const check = "permissions"
	warn := func(f File, verb, mode string) {
		findings = append(findings, found(check, Warn, fmt.Sprintf("every user of this machine can %s %s (%s)", verb, f.Path, f.Key),
			fmt.Sprintf("remove that permission (chmod %s %s)", mode, f.Path)))
	}
	for _, f := range s.Files {
		switch othersRead, othersWrite := permissions.WorldAccess(f.Path); {
		case othersWrite:
			warn(f, "change", "o-w")
		case othersRead && f.Secret:
			warn(f, "read", "o-rwx")
		}
	}
	return findings
}
