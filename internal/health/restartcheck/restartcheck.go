// Package restartcheck carries the question whether a node of the storage cluster may be restarted, from the command
// `cluster can-restart` to the backend.
package restartcheck

import (
	"context"

	"github.com/iggykafka/gateway/internal/protocol"
)

// Field is the tagged field of DescribeCluster that asks for a Verdict, and has it in the response.
const Field protocol.JSONField[struct{}, Verdict] = 20005

// Verdict says whether any one node may be restarted now.
type Verdict struct {
	Safe bool `json:"safe"`
	// Reasons are why, or why not. Each is a sentence without its period.
	Reasons []string `json:"reasons"`
	// Final is true if waiting will not make a restart safe.
	Final bool `json:"final,omitempty"`
}

// NoCluster is the verdict for a storage without replicas.
var NoCluster = Verdict{Final: true, Reasons: []string{"the gateway's storage is not a cluster of Iggy 0.10, so no other node is known to take over"}}

// Checker is the capability of a backend to examine its storage cluster.
type Checker interface {
	// CheckRestart asks the nodes. Whatever it cannot find out makes a restart unsafe.
	CheckRestart(context.Context) Verdict
}
