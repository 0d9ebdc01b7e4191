//go:build !linux && !darwin

package jsondoc

import "time"

// threadTime substitutes real time for the CPU time that the calling thread has used.
func threadTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
