// Package copier moves records from the source cluster to the target cluster. It does the I/O, and package partition
// makes the decisions, in one state machine for each partition. A [Job] is such a machine. A worker reports each
// outcome to it as an event, such as partition.Fetched, and gets back actions: its next step, and entries to append to
// the state topic. The job's field Stored is the progress that those entries add up to. It includes the position, which
// is the source offset to copy next.
//
// Between its reviews, package act calls [Pool.Copy], which divides the jobs among a few workers. Each worker repeats a
// round of three steps for all of its jobs:
//
//  1. It checks that the source has not lost its tail, that is, records that were already copied.
//  2. It fetches. The records that one fetch returns for one partition are a chunk. A task is a job with its chunk.
//  3. It writes the chunks. A mirror keeps the source's offsets, and is written with the gateway's import request. Any
//     other copy is translated: the worker produces its records, and the target assigns new offsets.
//
// A worker takes records from the front of a chunk, and the chunk's Next is the offset after those taken so far.
package copier
