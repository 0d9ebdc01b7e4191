#!/bin/sh
# Usage: repair-iggy-0.10.sh DATA_DIRECTORY && exec iggy-server
#
# Run this before every start of iggy-server 0.10.0, as the server's user and with its variables.
# Never run it while the server runs.
#
# That server cannot open a partition whose last checkpoint lies at the end of a deleted segment, if
# messages follow. It ignores them, and exits at the next write and at every later start. Apache has
# fixed that after the release, in https://github.com/apache/iggy/pull/4988.
#
# The partition's write-ahead log still has a hard link to that segment, so this script links it back,
# and Iggy deletes it again once it runs. The script also removes the empty segment that a failed
# start leaves behind. It changes nothing else, and prints a line for each change. If it is
# interrupted, the next run completes the repair.
set -eu

fail() {
	echo "$0: $1" >&2
	exit 1
}

# check_directory fails unless the server will start on this directory, and it is empty or has the
# format of 0.10. With a wrong path, the script would otherwise succeed and repair nothing.
check_directory() {
	[ -d "$data" ] || fail "$data is not a directory; check the path, or create it for Iggy's first start"
	entries=$(ls -A "$data") || fail "cannot read $data; run this as the server's user"
	case $entries in
	'' | storage-format.tmp)
		# Only the server's own setting tells a first start from a wrong path.
		served=${IGGY_PATH:-local_data}
		;;
	lost+found)
		fail "Iggy refuses $data, because it holds lost+found; give Iggy an empty subdirectory"
		;;
	*)
		grep -qx IGGY-METADATA-CHANGE-LOG-1 "$data/storage-format" ||
			fail "$data is not a data directory of Iggy 0.10; for the data of another version, see docs/tasks/upgrade-iggy.md"
		served=${IGGY_PATH:-$data}
		;;
	esac
	# shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
	[ "$data" -ef "$served" ] || fail "Iggy would start on $served, and not on $data; correct the path, or set IGGY_PATH"
}

# read_frontier sets the variables below from a write-ahead log's frontier file. It returns 1 if the
# file has another format, or describes no segments.
#
# The file has two slots of 512 little-endian u64. In a slot, the 1st is the format, the 17th the size
# of a segment, and the 28th a counter that is higher in the newer slot.
read_frontier() {
	format=3768458831618066249 # the text IGGYWAL4
	numbers=$(od -An -v -tu8 -N4320 "$1") || fail "cannot read $1"
	# shellcheck disable=SC2086 # one argument for each number
	set -- $numbers
	if [ $# -ge 540 ] && [ "${513}" = $format ]; then
		if [ "$1" != $format ] || [ "${540}" -gt "${28}" ]; then
			shift 512
		fi
	fi
	[ $# -ge 28 ] && [ "$1" = $format ] && [ "${17}" != 0 ] || return 1
	log_end=${22}
	checkpoint_generation=${23}
	checkpoint_segment=${24}
	checkpoint_bytes=${25}
	checkpoint_end=${26}
}

# segment_at sets segment to the path of the partition's segment that begins at an offset.
segment_at() {
	padded=00000000000000000000$1
	segment=$partition/${padded#"${padded%????????????????????}"}.log
}

restore_checkpoint_segment() {
	segment_at "$checkpoint_end"
	[ "$log_end" -gt "$checkpoint_end" ] || [ -s "$segment" ] || return 0 # no message follows
	segment_at "$checkpoint_segment"
	[ "$checkpoint_bytes" -gt 0 ] && [ ! -e "$segment" ] || return 0
	kept=$wal/segment-$checkpoint_generation-$checkpoint_segment.log
	if [ ! -f "$kept" ]; then
		echo "$0: $segment is missing, and so is $kept; Iggy may not open this partition" >&2
		return 0
	fi
	ln "$kept" "$segment"
	echo "$segment: linked back"
}

# An empty segment is stray if it lies between stored messages, and the write-ahead log does not own it.
remove_stray_segments() {
	after_messages=
	for log in "$partition"/*.log; do
		if [ -s "$log" ]; then
			after_messages=yes
			continue
		fi
		[ -n "$after_messages" ] || continue
		offset=${log##*/}
		offset=${offset%.log}
		offset=${offset#"${offset%%[!0]*}"}
		case $offset in '' | *[!0-9]*) continue ;; esac
		set -- "$wal"/segment-*-"$offset".log
		[ "$offset" -lt "$log_end" ] && [ ! -e "$1" ] || continue
		# The index goes first, because only the segment leads an interrupted repair back here.
		rm -f "${log%log}index"
		rm "$log"
		echo "$log: removed, because it is empty"
	done
}

[ $# = 1 ] || fail "usage: $0 DATA_DIRECTORY"
data=$1
check_directory
for frontier in "$data"/streams/*/topics/*/partitions/*/prepares-*/frontier; do
	[ -f "$frontier" ] || continue
	wal=${frontier%/*}
	partition=${wal%/*}
	# A node that was receiving the partition from another node finishes that by itself.
	[ ! -e "$partition/.install-backup" ] && [ ! -e "$partition/materialization.missing" ] || continue
	read_frontier "$frontier" || continue
	restore_checkpoint_segment
	remove_stray_segments
done
