//go:build !race

package server

// idleLimit is what a connection without a request in flight may cost, in bytes. It costs about
// 16 KiB. One more buffer of 4 KiB, or a stack that has stayed larger, exceeds the limit.
const idleLimit = 19 << 10
