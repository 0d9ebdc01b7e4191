# shellcheck shell=bash disable=SC2154
# figures.sh sources this file for its part tasks, which times what operators do with the command line and the console.

client=(-b 127.0.0.1:19095 --timeout 10m)
console=http://127.0.0.1:19097/console
registry=http://127.0.0.1:19098

get() { curl --fail --silent --show-error "$@"; }

# write_orders COUNT writes a file of COUNT lines, each with a key and about 200 bytes of JSON. Each key occurs ten times.
write_orders() {
	awk -v count="$1" 'BEGIN {
		note = sprintf("%0180d", 0)
		for (i = 0; i < count; i++) printf "key-%d {\"id\":%d,\"note\":\"%s\"}\n", i % (count / 10), i, note
	}' >"$work/orders"
}

# produce_orders TOPIC FLAG...
produce_orders() { "$gateway" produce "$@" -q -f '%k %v\n' <"$work/orders"; }

topic_bytes() { "$gateway" topics describe "$1" --json "${client[@]}" | grep -o '"bytes": *[0-9]*' | grep -o '[0-9]*$' | head -n 1; }

# compact TOPIC CONFIG... turns compaction on, and waits until the topic has half its size.
compact() {
	local before
	before=$(topic_bytes "$1")
	"$gateway" topics alter "$1" --set cleanup.policy=compact "${@:2}" "${client[@]}"
	until (($(topic_bytes "$1") < before / 2)); do
		sleep 0.2
	done
}

# register COUNT registers a schema for each of COUNT subjects, one after the other on one connection.
register() {
	for i in $(seq "$1"); do
		echo "url $registry/subjects/of-$1-$i/versions"
		echo "json {\"schema\":\"{\\\"type\\\":\\\"fixed\\\",\\\"name\\\":\\\"f$i\\\",\\\"size\\\":$1}\"}"
		echo fail
		[ "$i" = "$1" ] || echo next
	done | get --config -
}

# migrate VERB TOPIC FLAG...
migrate() { "$gateway" migrate "$1" --from 127.0.0.1:19092 --to 127.0.0.1:19095 --topics "$2" "${@:3}"; }

time_topics() {
	local topics
	mapfile -t topics < <(seq -f "of-$1-%g" "$1")
	timed "create $1 topics of 10 partitions" "$gateway" topics create "${topics[@]}" --partitions 10 "${client[@]}"
	timed 'list them' "$gateway" topics list "${client[@]}"
	timed 'console: overview' get "$console/"
	timed 'console: topics' get "$console/topics"
	timed 'delete them' "$gateway" topics delete "${topics[@]}" "${client[@]}"
}

time_records() {
	local topic=orders-$1 produced
	"$gateway" topics create "$topic" --partitions 1 --set segment.bytes=1MiB "${client[@]}" >/dev/null
	write_orders "$1"
	timed "produce $1 records" produce_orders "$topic" "${client[@]}"
	produced=$(date +%s)
	timed 'consume them' "$gateway" consume "$topic" -o start -n "$1" "${client[@]}"
	timed 'console: messages' get "$console/messages?name=$topic"
	timed 'console: messages from a time' get "$console/messages?name=$topic&time=$(date -u -d "@$produced" '+%F+%T')"
	timed 'console: a search that finds nothing' get "$console/messages?name=$topic&offset=0&search=absent"
	timed 'compact them to half the size' compact "$topic" "${@:2}"
}

time_registry() {
	timed "register $1 schemas" register "$1"
	timed 'list them' "$gateway" schemas list --registry "$registry"
	timed 'console: subjects' get "$console/subjects"
}

# time_migration PARTITIONS RECORDS
time_migration() {
	local topic=source-$1-$2
	"$gateway" topics create "$topic" --partitions "$1" -b 127.0.0.1:19092 >/dev/null
	write_orders "$2"
	produce_orders "$topic" -b 127.0.0.1:19092 --timeout 10m
	timed "migrate $2 records in $1 partitions" migrate run "$topic" --offsets same
	timed 'verify them' migrate verify "$topic"
	timed 'finish' migrate finish "$topic" --observe 100ms
}

# time_tasks BACKEND
time_tasks() {
	local rewrite=()
	[ "$1" != iggy ] || rewrite=(--set iggy.rewrite=true)
	time_topics 1
	time_topics 100
	time_records 50000 "${rewrite[@]}"
	time_records 1000000 "${rewrite[@]}"
	time_registry 1
	time_registry 1000
	time_migration 1 1000
	time_migration 100 1000000
}
