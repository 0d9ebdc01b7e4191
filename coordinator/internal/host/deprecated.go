package host

// Kept is the former name of [WithPersistence].
//
// Deprecated: Use [WithPersistence].
func Kept(save Save) Option { return WithPersistence(save) }
