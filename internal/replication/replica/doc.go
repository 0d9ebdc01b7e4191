// Package replica makes a gateway follow the cluster that replica.source names. It runs the engine of `migrate run
// --offsets same --follow`, on the same state.
//
// A run copies until it fails or is superseded, and publishes a verdict, which lists the problems and says how recent
// the copy is. Only the process with the latest claim in the state topic may copy. That can also be a command, such as
// migrate finish. To promote the replica is to open its topics to producers.
//
// These invariants hold:
//
//  1. One gateway of a deployment follows: the active one, or the controller. The state's claims
//     fence one that has lost that role.
//  2. The engine is an ordinary client of its own deployment, so middleware, import guards and the
//     audit log apply. Its connections are in the process, and no authorizer or quota applies to them.
//  3. A command goes first. The gateway claims the state only after another gateway, or after a
//     command that has fallen silent.
//  4. A promotion is in the state, and is never undone. The gateway then only watches its former source.
//  5. Nothing here delays the start or changes the gateway's readiness. Whatever keeps it from
//     following is an error in its verdict.
//  6. The problems that a run has found stay in the verdict until the next run makes its own.
//
// The audit log shows the replica's requests as Gateway:replica. A gateway refuses to follow itself or its own
// replica, or to start a replica while it has a topic with the name of one that it would copy. It never
// competes with a migrate command: it waits until that has stored no progress for 30 seconds. A separate run
// can therefore be replaced by replica.source with the same selection and state topic, and nothing is copied
// again.
package replica
