package act

import "github.com/iggykafka/gateway/internal/replication/engine/assess"

// kind says what a run does. A run's kind is fixed when it takes over, and follows from its purpose and from the offsets
// that the migration's first run has chosen:
//
//	started by            translated offsets  the same offsets
//	migrate run           translatedOnce      mirrorOnce
//	migrate run --follow  translatedFollow    mirrorFollow
//	migrate finish        translatedFinish    mirrorFinish
//	replica.source                            replica
//
// Each kind is one bit, so that a value can also be a set of kinds.
type kind uint8

const (
	translatedOnce kind = 1 << iota
	translatedFollow
	translatedFinish
	mirrorOnce
	mirrorFollow
	mirrorFinish
	// A replica runs inside its target gateway. Beyond what mirrorFollow does, it copies users, and repeats the source's
	// removals.
	replica
)

// The sets of kinds that have something in common.
const (
	// A following run goes on until it is stopped.
	following = translatedFollow | mirrorFollow | replica
	// A mirroring run follows, and its copies are mirrors. Its target can be promoted at any moment without the source,
	// so the run keeps everything up to date, and not only the records.
	mirroring = mirrorFollow | replica
	// A finishing run copies the last records, just before the finish command opens the topics to producers.
	finishing = translatedFinish | mirrorFinish
	// An ending run ends by itself, once it has caught up.
	ending = translatedOnce | mirrorOnce | finishing

	withMirrors = mirrorOnce | mirrorFollow | mirrorFinish | replica
	anyKind     = following | ending
)

// is reports whether k is one of a set of kinds.
func (k kind) is(set kind) bool { return k&set != 0 }

// kindOf returns the kind of a run. A gateway only starts runs that follow with the same offsets.
func kindOf(purpose assess.Purpose, sameOffsets, inGateway bool) kind {
	switch {
	case inGateway:
		return replica
	case sameOffsets:
		return [...]kind{assess.CopyOnce: mirrorOnce, assess.Follow: mirrorFollow, assess.Finish: mirrorFinish}[purpose]
	}
	return [...]kind{assess.CopyOnce: translatedOnce, assess.Follow: translatedFollow, assess.Finish: translatedFinish}[purpose]
}
