package embedded

import (
	"encoding/json"
	"os"
	"strings"
)

// processRecord describes the last process that opened the store. It is written to the metadata
// store at each start, and again with Clean set at a clean shutdown. Recovery uses it to decide
// whether a power failure may have lost unsynced writes.
type processRecord struct {
	Boot  string `json:"boot"`  // the operating system's boot ID
	Clean bool   `json:"clean"` // all data was synced before the store closed
}

func (m *meta) lastProcess() (r processRecord, err error) {
	v, err := m.get(plainKey(keyLastProcess))
	if err == nil && v != nil {
		err = json.Unmarshal(v, &r)
	}
	return r, err
}

// inBoot reports whether the process ran in the given boot of the operating system.
// If so, every byte that it wrote is still in its file, synced or not.
func (r processRecord) inBoot(bootID string) bool { return r.Boot != "" && r.Boot == bootID }

func (r processRecord) encode() []byte {
	b, _ := json.Marshal(r) // a string and a bool cannot fail to encode
	return b
}

// saveProcess stores r, and whether the shared log may have entries from now on.
func (m *meta) saveProcess(r processRecord, sharedLog bool) error {
	b := m.batch()
	b.set(plainKey(keyLastProcess), r.encode())
	return m.markSharedLog(b, sharedLog)
}

// bootID returns the operating system's boot ID, or "" if it has none.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
