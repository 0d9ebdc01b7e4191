package storage

import "go.uber.org/zap"

// LogTurnedOff logs that a plugin has turned off the named capabilities. The logger may be nil.
func LogTurnedOff(log *zap.Logger, plugin string, names ...string) {
	if log != nil && len(names) > 0 {
		log.Info("a plugin turns off capabilities", zap.String("plugin", plugin), zap.Strings("capabilities", names))
	}
}
