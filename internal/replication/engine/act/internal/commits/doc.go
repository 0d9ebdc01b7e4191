// Package commits copies the committed offsets of groups, here called commits, from the source cluster to the target
// cluster. A run, which is the process that copies, regularly takes a snapshot of both sides and calls [Copier.Sync].
// The sync finds the commits that are due, makes them, and updates the snapshot, from which the run's status is then
// computed.
//
// A commit is due if the target lacks it, and the records that it depends on have been copied. Which records those are
// depends on the kind of copy. A mirror keeps the source's offsets, and its commits wait for all other mirrors too. Any
// other copy is translated: its records have new offsets, and a commit waits only until its new offset is known.
//
// A group can switch to the target at any time, and must then keep its own offsets. Say that a run commits offset 10,
// the group switches, reads up to 15 and stops, and the source still has 10. The group has no members, so the target
// would take 10 again. Each commit is therefore announced in the state topic before it is made. An offset on the target
// that was never announced is the group's own, and from then on the group is left alone.
//
// The snapshot has an [observe.Offset] for each group and partition, with these fields:
//
//	Source, Target  the commit on each side; its offset is called At, as in kadm, and is -1 if there is none
//	Translated      the offset to commit on the target, or -1 if the records before it have not been copied yet
//	TargetAsOf      how recent the target's commit is: the source had the same one at that time
package commits
