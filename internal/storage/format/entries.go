package format

import "fmt"

// The kinds of backend.Entries that the gateway itself stores.
const (
	KindACL              = "acl"
	KindBrokerConfigs    = "broker-configs"
	KindClientMetrics    = "client-metrics"
	KindCoordinatorEpoch = "coordinator-epoch"
	KindGateway          = "gateway"
	KindGroupConfigs     = "group-configs"
	KindOffsetsRetention = "offsets-retention"
	KindQuota            = "quota"
	KindRestore          = "restore"
	KindSCRAM            = "scram"
	KindSharePartition   = "share-partition"
	KindTransaction      = "transaction"
)

// SCRAMSecret names the one entry of KindSCRAM that is not a credential. Its
// value is random bytes, so it cannot have a marker.
const SCRAMSecret = "fakes"

// GroupsSavedSince names an entry of KindOffsetsRetention. Its value is the time, in ms since the epoch, since which
// every run of the gateway has saved its groups.
const GroupsSavedSince = "start"

// GroupsOnceSaved names the other entry of KindOffsetsRetention. It says that the store has had GroupsSavedSince. If
// that entry is gone, a run that saved no groups has deleted it.
const GroupsOnceSaved = "saved"

// RestoreID names the entry of KindRestore. Its value is a random text, which every restore that
// fences clients replaces.
const RestoreID = "id"

var entryFormats = map[string]Format{
	KindACL: ACL, KindQuota: Quota, KindSCRAM: Credential, KindTransaction: Transaction,
	KindBrokerConfigs: Configs, KindClientMetrics: Configs, KindGroupConfigs: Configs,
	KindSharePartition: SharePartition, KindCoordinatorEpoch: Transaction,
	KindOffsetsRetention: {"start of offset retention", 1, textPrefix},
	KindGateway:          {"registration of a gateway", 1, textPrefix},
	KindRestore:          {"restore ID", 1, textPrefix},
}

// CheckEntry checks a value of backend.Entries and names the entry in its error.
// Entries of other kinds belong to plugins and always pass.
//
// The built-in backends check all entries before they change anything, whichever
// features are enabled. The owner of a kind checks too, for other backends.
func CheckEntry(kind, name string, value []byte) error {
	f, known := entryFormats[kind]
	if !known || kind == KindSCRAM && name == SCRAMSecret {
		return nil
	}
	if err := f.Check(value); err != nil {
		return fmt.Errorf("%s %q: %w", f.Name, name, err)
	}
	return nil
}
