package permissions

// Others is the former name of [WorldAccess].
//
// Deprecated: Use [WorldAccess].
func Others(path string) (read, change bool) { return WorldAccess(path) }
