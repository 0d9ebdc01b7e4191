package iggy

import "go.uber.org/zap"

// warnOfFlushSettings names the topics that have newly asked for flushes. Only the
// server's settings decide when messages reach its disk, and the gateway cannot see
// them. It is called before the topics are published.
func (s *Store) warnOfFlushSettings(topics []*topic) {
	var names []string
	for _, t := range topics {
		if !t.info.Config.Flushes() {
			continue
		}
		if old, _, _ := s.catalog.id(t.id); old == nil || !old.info.Config.Flushes() {
			names = append(names, t.info.Name)
		}
	}
	if names != nil {
		s.log.Warn("flush.messages and flush.ms have no effect with Iggy; set system.partition.enforce_fsync = true and messages_required_to_save = 1 in the Iggy server instead",
			zap.Strings("topics", names))
	}
}
