package iggy

// Succeed is the former name of [InheritLeases].
//
// Deprecated: Use [InheritLeases].
func Succeed(next, earlier *Store) { InheritLeases(next, earlier) }
