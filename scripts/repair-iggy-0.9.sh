#!/bin/sh
# Usage: repair-iggy-0.9.sh DATA_DIRECTORY
#
# Removes partly written batches from the data of iggy-server 0.9.0-edge.5. That server keeps
# them after a full disk or a crash, and then cannot read what it appends. Such a batch was
# never acknowledged. It also adds the index that a segment lacks if the server was killed while
# it created them, and without which the server does not start. Run this while the server is
# stopped, before it has written again.
set -eu

# number prints the u64 at a position of a file.
number() { od -An -tu8 -j "$2" -N8 "$1" | tr -d ' '; }

data=${1:?usage: $0 DATA_DIRECTORY}
if [ ! -d "$data/streams" ]; then
	echo "$data is not a data directory of Iggy: it has no directory streams" >&2
	exit 1
fi

for partition in "$data"/streams/*/topics/*/partitions/*/; do
	log=
	for file in "$partition"*.log; do
		[ -f "$file" ] || continue
		log=$file index=${file%log}index
		if [ ! -e "$index" ]; then
			echo "$index: creating it"
			: >"$index"
			# The server may run as another user than this script.
			chown --reference="$log" "$index"
			chmod --reference="$log" "$index"
		fi
	done
	[ -n "$log" ] || continue

	# An index entry has 24 bytes, and ends with the position of a batch.
	entries=$(($(stat -c %s "$index") / 24))
	truncate -s $((entries * 24)) "$index"
	end=0
	[ $entries = 0 ] || end=$(number "$index" $((entries * 24 - 8)))

	# A batch has a header of 256 bytes, with its length at byte 32.
	size=$(stat -c %s "$log")
	while [ $((end + 256)) -le "$size" ]; do
		length=$(number "$log" $((end + 32)))
		[ "$length" -ge 256 ] && [ $((end + length)) -le "$size" ] || break
		end=$((end + length))
	done
	if [ "$end" -lt "$size" ]; then
		echo "$log: removing $((size - end)) bytes"
		truncate -s "$end" "$log"
	fi
done
