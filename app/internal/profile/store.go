// Package profile saves connections under names, and applies them to a command's flags. A profile
// is a set of values for the connection flags, so it names the files of secrets and holds none.
package profile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Profile holds the values of connection flags, by flag name. It always has [Address].
type Profile map[string]string

// Address is the flag that has the broker addresses.
const Address = "bootstrap"

// registry is the flag with the address of a schema registry, and the prefix of its other flags.
const registry = "registry"

// Files are the flags that name files, and Flags all the flags that a profile can set.
var (
	Files = []string{"ca", "cert", "key", "password-file", "token-file", "command-config",
		"registry-password-file", "registry-token-file", "registry-ca", "registry-cert", "registry-key"}
	Flags = append([]string{Address, "tls", "user", "mechanism", registry, "registry-user"}, Files...)
)

// Store is a directory with a YAML file for each profile, and a file with the name of the current
// one. Each change replaces one file, so concurrent commands need no lock.
type Store struct{ dir string }

const (
	extension   = ".yaml"
	currentFile = "current"
	maxFileSize = 1 << 20
)

// StoreOf returns the store in the user's configuration directory. Unlike os.UserConfigDir, it
// reads only the given environment. If that names no directory, the store is empty.
func StoreOf(environ []string) Store {
	dir := config.Getenv(environ, "XDG_CONFIG_HOME")
	switch home := config.Getenv(environ, "HOME"); {
	case filepath.IsAbs(dir):
	case runtime.GOOS == "windows":
		dir = config.Getenv(environ, "APPDATA")
	default:
		dir = filepath.Join(home, ".config")
	}
	if !filepath.IsAbs(dir) {
		return Store{}
	}
	return Store{filepath.Join(dir, "kafka-gateway", "profiles")}
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// path returns the file of a profile, which need not exist.
func (s Store) path(name string) (string, error) {
	switch {
	case !validName.MatchString(name):
		return "", fmt.Errorf("%q is not a profile's name; write a letter or digit, and up to 63 letters, digits, dots, hyphens and underscores", name)
	case s.dir == "":
		return "", errors.New("there is no directory for profiles; set HOME or XDG_CONFIG_HOME")
	}
	return filepath.Join(s.dir, name+extension), nil
}

// find returns the file of a profile that exists.
func (s Store) find(name string) (string, error) {
	path, err := s.path(name)
	if err != nil {
		return "", err
	}
	if _, err = os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("there is no profile %s in %s", name, s.dir)
	}
	return path, err
}

// exists reports whether the user has a directory of profiles. A service account often has a home
// directory that it cannot enter, and must still be able to run commands.
func (s Store) exists() bool {
	_, err := os.Stat(s.dir)
	return err == nil
}

// Names returns the names of the profiles, sorted.
func (s Store) Names() (names []string, err error) {
	if !s.exists() {
		return nil, nil
	}
	entries, err := os.ReadDir(s.dir)
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry.Name(), extension); ok && validName.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Get reads a profile.
func (s Store) Get(name string) (Profile, error) {
	path, err := s.find(name)
	if err != nil {
		return nil, err
	}
	content, err := smallfile.Read(path, maxFileSize)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	p, err := decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// decode parses a profile's file. Its errors show no value, which could be a secret that was pasted in.
func decode(content []byte) (Profile, error) {
	values, err := config.ParseValues(content)
	if err != nil {
		return nil, err
	}
	p := Profile{}
	for _, v := range values {
		flag, _, isSection := strings.Cut(v.Key, ".")
		_, notBool := strconv.ParseBool(v.Text)
		switch {
		case !slices.Contains(Flags, flag):
			return nil, fmt.Errorf("line %d has the unknown key %q; a profile can have %s", v.Line, flag, strings.Join(Flags, ", "))
		case isSection, v.Items != nil && flag != Address:
			return nil, fmt.Errorf("line %d: %s takes one value", v.Line, flag)
		case flag == "tls" && notBool != nil:
			return nil, fmt.Errorf("line %d: the value of tls is invalid; write true or false", v.Line)
		}
		p[flag] = cmp.Or(v.Text, strings.Join(v.Items, ","))
	}
	if p[Address] == "" {
		return nil, fmt.Errorf("lacks the key %s", Address)
	}
	return p, nil
}

// Create saves a new profile.
func (s Store) Create(name string, p Profile) error {
	path, err := s.path(name)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("the profile exists; delete it first, or edit %s", path)
	}
	content, err := yaml.Marshal(p)
	if err != nil {
		return err
	}
	return s.write(path, content)
}

// Delete removes a profile. If it is the current one, none is current afterwards.
func (s Store) Delete(name string) error {
	current, err := s.Current()
	if err == nil && current == name {
		err = s.UseNone()
	}
	if err != nil {
		return err
	}
	path, err := s.find(name)
	if err != nil {
		return err
	}
	return os.Remove(path)
}

// Current returns the name of the current profile, or "".
func (s Store) Current() (string, error) {
	if !s.exists() {
		return "", nil
	}
	content, err := os.ReadFile(filepath.Join(s.dir, currentFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(content)), err
}

// Use makes a profile the current one.
func (s Store) Use(name string) error {
	if _, err := s.Get(name); err != nil {
		return err
	}
	return s.write(filepath.Join(s.dir, currentFile), []byte(name+"\n"))
}

// UseNone leaves no profile current.
func (s Store) UseNone() error {
	if !s.exists() {
		return nil
	}
	return s.write(filepath.Join(s.dir, currentFile), nil)
}

// write replaces a file atomically. Only the user can read the file and the directory.
func (s Store) write(path string, content []byte) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(s.dir, ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}
