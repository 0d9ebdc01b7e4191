package embedded

import (
	"encoding/json"
	"os"
	"strings"
)

// run is how an owner left the store, or that it has not left it yet.
type run struct {
	Boot  string `json:"boot"`  // run of the operating system
	Clean bool   `json:"clean"` // everything was on the disk
}

func (m *meta) lastRun() (r run, err error) {
	v, err := m.get(plainKey(keyRun))
	if err == nil && v != nil {
		err = json.Unmarshal(v, &r)
	}
	return r, err
}

// inBoot reports whether the operating system has run on since the run, so that every
// byte written to a file is still in it.
func (r run) inBoot(bootID string) bool { return r.Boot != "" && r.Boot == bootID }

func (r run) encode() []byte {
	b, _ := json.Marshal(r) // a string and a bool
	return b
}

func (m *meta) noteRun(r run) error { return m.set(plainKey(keyRun), r.encode(), durable) }

// bootID names this run of the operating system, or is "" where the system has
// no such name.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
