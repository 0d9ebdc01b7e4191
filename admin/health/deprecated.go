package health

// Healthier is the former name of [Checker].
//
// Deprecated: Use [Checker].
type Healthier = Checker
