#!/usr/bin/env bash
# Usage: KAFKA_HOME=DIRECTORY IGGY_SERVER_0_10=PROGRAM bench/figures.sh [PART...]
#
# Repeats the figures of docs/performance.md and bench/README.md, and prints bench's tables. It starts all servers
# itself, on loopback, with their data in TMPDIR. Kafka takes the ports 19092 to 19094, one gateway 19095, one Iggy 19096,
# and the console and the registry 19097 and 19098.
#
#   peers       both formats on Iggy beside Kafka, a native client, and Apache's gateway if APACHE_GATEWAY names it
#   defaults    throughput and latency of the embedded store and Kafka with their default settings, so that only the gateway calls fsync
#   paced       its load of 1 KiB records alone, to be run with the TCP congestion control BBR
#   backlog     franz-go and Java read four kinds of backlog from the embedded store and Kafka
#   stock       the producers of Java and librdkafka, with their own and the servers' default settings
#   unsynced    the embedded store with and without storage.sync
#   waits       the operations for which a client waits one at a time, and joins, on the local disk and on the volume; requires root
#   upkeep      searches, deletions and other operations on all partitions of a topic
#   chores      waits, upkeep, topics and a job queue on Iggy, beside Kafka
#   tasks       the command line, the console, the registry, compaction and migrate, on Iggy and the embedded store
#   production  the loads of defaults with TLS and SCRAM, with fsync in Kafka too, and the CPU times
#   clients     the CPU time for each operation of many clients that each do little; Kafka runs the everyday ones
#   rarer       the other operations, beside Kafka
#   growth      the operations that also run with ten times the clients, also on Iggy
#   noise       what the gateway scores against itself
#   volume      a simulated network volume; requires root, FUSE and mkfs.xfs
#   network     Iggy 2 ms away from the gateway
#   failover    takeovers between gateways
#   footprint   memory, startup, and the cost of filters and of schema validation
#   codec       consumers of the record format with and without iggy.fetch_compression=none
#   partitions  memory, open files, CPU time and disk with up to 4,000 partitions, and the time of a start
#   backup      storage backup and storage restore, also on the volume; requires 20 GB in TMPDIR
#   validated   200 producers of validated topics, and a bystander
#   filtered    24 readers of a filtered topic's backlog, beside a producer and a consumer of the newest batch
#
# Without a PART, all run, which takes over three hours on two cores. ROUNDS is 4 by default. A load whose rounds last
# under a second gets twice as many, and Java's slow producer half as many plus one. bench rounds these numbers up to a multiple
# of the number of servers, so that each goes first equally often.
# BASELINE may name another kafka-gateway program, such as the last release. The parts clients, rarer, growth and validated
# compare the gateway with it, and the comparisons of formats run it on Iggy in the batch format.
# GATEWAY and BENCH may name programs that are already built.
# The parts peers, stock, unsynced, waits, upkeep and noise require the Python package confluent-kafka.
set -euo pipefail
cd "$(dirname "$0")/.."

all=(peers defaults paced backlog stock unsynced waits upkeep chores tasks production clients rarer growth noise volume network failover footprint codec partitions backup validated filtered)
parts=("$@")
[ $# -gt 0 ] || parts=("${all[@]}")
for part in "${parts[@]}"; do
	if [[ " ${all[*]} " != *" $part "* ]]; then
		sed -n '2,/^set /s/^# \{0,1\}//p' bench/figures.sh >&2
		exit 2
	fi
done
: "${KAFKA_HOME:?must name the directory of Kafka 4.4}"
: "${IGGY_SERVER_0_10:?must name an iggy-server 0.10 that was compiled with opt-level=3}"
rounds=${ROUNDS:-4}
many_rounds=$((2 * rounds))
few_rounds=$((rounds / 2 + 1))
java=$KAFKA_HOME/bin/kafka-producer-perf-test.sh
cold_java=(-java "$java" -java-warmup 0) # for the loads in which Java mostly waits for a slow disk or link
gateway=${GATEWAY:-$PWD/bin/kafka-gateway}

# running has the processes of the current part, the latest first.
running=()

stop_servers() {
	for pid in "${running[@]}"; do
		kill -INT "$pid" 2>/dev/null || true
		wait "$pid" || true
	done
	running=()
}

work=$(mktemp -d)
trap 'stop_servers; rm -rf --one-file-system "$work"' EXIT
bench=${BENCH:-$work/bench}

# start LOG TEXT COMMAND... starts a server, and waits until its output has a text.
start() {
	local log=$work/$1.log text=$2
	shift 2
	: >"$log"
	set -m # so that Ctrl-C reaches only this script, which stops the servers in order
	env --default-signal=INT "$@" >>"$log" 2>&1 </dev/null & # a background process may inherit an ignored SIGINT
	set +m
	running=($! "${running[@]}")
	until grep -q "$text" "$log"; do
		if ! kill -0 "${running[0]}" 2>/dev/null; then
			cat "$log" >&2
			exit 1
		fi
		sleep 0.1
	done
}

# start_kafka DIRECTORY [SETTING...] starts one broker. Later settings replace earlier ones.
start_kafka() {
	local data=$1 properties=$work/server.properties
	shift
	cat >"$properties" <<-END
		process.roles=broker,controller
		node.id=1
		controller.quorum.voters=1@127.0.0.1:19093
		listeners=PLAINTEXT://127.0.0.1:19092,CONTROLLER://127.0.0.1:19093
		advertised.listeners=PLAINTEXT://127.0.0.1:19092
		controller.listener.names=CONTROLLER
		log.dirs=$data
		offsets.topic.replication.factor=1
		offsets.topic.num.partitions=5
		transaction.state.log.replication.factor=1
		transaction.state.log.min.isr=1
		transaction.state.log.num.partitions=5
		share.coordinator.state.topic.replication.factor=1
		share.coordinator.state.topic.min.isr=1
		share.coordinator.state.topic.num.partitions=5
		group.initial.rebalance.delay.ms=0
		# By default, Kafka keeps deleted topics for a minute, and their writeback disturbs later rounds.
		log.segment.delete.delay.ms=100
	END
	printf '%s\n' "$@" >>"$properties"
	"$KAFKA_HOME/bin/kafka-storage.sh" format -t benchbenchbenchbenchAA -c "$properties" \
		--add-scram 'SCRAM-SHA-512=[name=bench,password=benchsecret]' >/dev/null
	start kafka 'Kafka Server started' "$KAFKA_HOME/bin/kafka-server-start.sh" "$properties"
}

# formats SERVERS FLAG... compares the embedded store and the formats on Iggy.
formats() {
	"$bench" formats -iggy "$IGGY_SERVER_0_10" -gateway "$gateway" -baseline "${BASELINE:-}" -rounds "$rounds" -limit 1h \
		-servers "$1,baseline-batch" "${@:2}"
}

# operations FLAG... compares the CPU time for each operation.
operations() {
	"$bench" clients -iggy "$IGGY_SERVER_0_10" -gateway "$gateway" -baseline "${BASELINE:-}" -rounds "$rounds" -duration 200ms "$@"
}

# Latency is measured in a command of its own. Two seconds after a large load, a virtual machine can stall while it
# returns that load's memory to its host, which would raise the p99 of whichever server comes next.
# In the parts defaults and production it comes first, because its many small requests also warm Kafka up.
# A large load has too few Fetch requests for the JVM to compile their code.

peers() {
	start_kafka "$work/kafka-peers"
	local compare=(formats 'batch,record,apache,native' -kafka 127.0.0.1:19092)
	"${compare[@]}" -only latency,commits,transactions -warmup 12
	"${compare[@]}" -only 1k -bytes 320000000
	"${compare[@]}" -only zstd-1m -bytes 80000000
	"${compare[@]}" -only zstd-16k -bytes 20000000
	"${compare[@]}" -only backlog -age 30s
	"${compare[@]}" -only stock-1,stock-12 -warmup 1 -bytes 40000000 -java "$java"
	"${compare[@]}" -only stock-12 -warmup 1 -bytes 200000000 -librdkafka 'python3 bench/librdkafka-perf-test.py'
	stop_servers
	formats record,apache,native -only native-latency -rounds "$few_rounds"
}

defaults() {
	start_kafka "$work/kafka-defaults"
	local compare=(formats embedded -kafka 127.0.0.1:19092)
	"${compare[@]}" -only latency,transactions -warmup 8
	"${compare[@]}" -only 1k -bytes 512000000
	"${compare[@]}" -only 100b -bytes 512000000 -records 1600000
	"${compare[@]}" -only zstd-1m,zstd-16k -bytes 80000000 -rounds "$many_rounds"
	"${compare[@]}" -only backlog
}

paced() {
	start_kafka "$work/kafka-paced"
	formats embedded -kafka 127.0.0.1:19092 -only latency -warmup 8 -rounds 1 >/dev/null # warms Kafka up
	formats embedded -kafka 127.0.0.1:19092 -only 1k -bytes 512000000
}

# start_both DIRECTORY starts Kafka and the embedded store, both with their default settings and their data in a directory.
start_both() {
	start_kafka "$1/kafka"
	start gateway 'is ready on' "$gateway" --listen 127.0.0.1:19095 --admin.listen= --log.level warn \
		--storage.dir "$1/gateway" --groups.initial_rebalance_delay 0s
}

backlog() {
	start_both "$work/backlog"
	"$bench" -only backlog -rounds "$rounds" -program "java -cp $KAFKA_HOME/libs/* bench/Backlog.java" 127.0.0.1:19095 127.0.0.1:19092
}

upkeep() {
	start_both "$work/upkeep"
	for count in 200 1; do
		"$bench" -only upkeep -rounds 2 -partitions $count -program 'python3 bench/librdkafka-upkeep.py' \
			-program "java -cp $KAFKA_HOME/libs/* bench/Upkeep.java" 127.0.0.1:19095 127.0.0.1:19092
	done
}

stock() {
	start_kafka "$work/kafka-stock"
	local compare=(formats embedded -kafka 127.0.0.1:19092)
	"${compare[@]}" -warmup 1 -only stock-1,stock-12 -bytes 150000000 -java "$java" -rounds "$few_rounds"
	"${compare[@]}" -warmup 1 -only stock-1,stock-12 -bytes 250000000 -librdkafka 'python3 bench/librdkafka-perf-test.py'
}

# gateway_with NAME FLAG prints the path of a script that runs the gateway with a flag, because bench passes none on.
gateway_with() {
	printf '#!/bin/sh\nexec "%s" "$@" %s\n' "$gateway" "$2" >"$work/$1"
	chmod +x "$work/$1"
	echo "$work/$1"
}

unsynced() {
	local compare=(formats embedded -gateway "$(gateway_with unsynced --storage.sync=false)" -baseline "$gateway" -servers 'embedded,baseline-embedded')
	"${compare[@]}" -only latency,transactions
	"${compare[@]}" -only 1k -bytes 512000000
	"${compare[@]}" -only stock-1 -bytes 150000000 -java "$java" -rounds "$few_rounds"
	"${compare[@]}" -only stock-12 -bytes 250000000 -librdkafka 'python3 bench/librdkafka-perf-test.py'
}

waits_in() {
	start_both "$1"
	"$bench" -only waits -rounds 2 -partitions 200 -program 'python3 bench/librdkafka-waits.py' \
		-program "java -cp $KAFKA_HOME/libs/* bench/Waits.java" 127.0.0.1:19095 127.0.0.1:19092
	"$bench" -only joins -rounds 2 -warmup 2 -partitions 200 127.0.0.1:19095 127.0.0.1:19092
	stop_servers
}

waits() {
	waits_in "$work/waits"
	mkdir "$work/waits-volume"
	start disk 'is mounted' "$bench" disk "$work/waits-volume"
	waits_in "$work/waits-volume"
}

production() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/tls.key" -out "$work/tls.crt" \
		-subj /CN=bench -addext subjectAltName=IP:127.0.0.1 2>/dev/null
	cat "$work/tls.key" "$work/tls.crt" >"$work/kafka.pem"
	(umask 077 && echo benchsecret >"$work/password")
	start_kafka "$work/kafka-production" \
		listeners=SASL_SSL://127.0.0.1:19092,INTERNAL://127.0.0.1:19094,CONTROLLER://127.0.0.1:19093 \
		advertised.listeners=SASL_SSL://127.0.0.1:19092,INTERNAL://127.0.0.1:19094 \
		listener.security.protocol.map=SASL_SSL:SASL_SSL,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT \
		inter.broker.listener.name=INTERNAL \
		ssl.keystore.type=PEM \
		"ssl.keystore.location=$work/kafka.pem" \
		sasl.enabled.mechanisms=SCRAM-SHA-512 \
		'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;' \
		log.flush.interval.messages=1
	local secure=(-production -cert "$work/tls.crt" -key "$work/tls.key" -user bench -password-file "$work/password"
		-kafka sasl_ssl://127.0.0.1:19092)
	formats embedded,batch,record "${secure[@]}" -only latency,transactions -warmup 8
	formats embedded,batch,record "${secure[@]}" -only 1k -bytes 320000000
	formats embedded,batch,record "${secure[@]}" -only zstd-16k -bytes 40000000 -rounds "$many_rounds"
	formats embedded,batch,record "${secure[@]}" -only backlog
	operations "${secure[@]}" -only connect
}

# Warming Kafka up takes most of the time, so the part clients runs it only for the everyday loads.
everyday_loads=produce,produce-light,commit,commit-light,crowd,micro,fanout,share
rarer_loads=acls,quotas,codecs,connect,commit-wide,wide,share-busy,eos,aborted,topics,monitor

# start_kafka_for_clients DIRECTORY starts a broker with ACLs.
start_kafka_for_clients() {
	# bench leaves out the CPU time of the JIT compiler, which it can read only from threads that stay.
	KAFKA_OPTS=-XX:-UseDynamicNumberOfCompilerThreads start_kafka "$1" \
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
		allow.everyone.if.no.acl.found=true \
		log.initial.task.delay.ms=100 \
		broker.session.timeout.ms=120000
}

clients() {
	start_kafka_for_clients "$work/kafka-clients"
	operations -kafka 127.0.0.1:19092 -only "$everyday_loads"
	stop_servers
	operations -only "$rarer_loads"
}

rarer() {
	start_kafka_for_clients "$work/kafka-rarer"
	operations -kafka 127.0.0.1:19092 -only "produce,$rarer_loads"
}

growth() {
	operations -only produce,commit
	operations -servers record,baseline -only produce,commit,micro,fanout,share,eos
}

noise() {
	local twins=(-fsync=false -baseline "$gateway" -servers 'embedded,baseline-embedded')
	formats embedded "${twins[@]}" -only 1k -bytes 512000000
	formats embedded "${twins[@]}" -only zstd-16k -bytes 80000000 -rounds "$many_rounds"
	formats embedded "${twins[@]}" -only stock-12 -bytes 150000000 -java "$java" -rounds "$few_rounds"
	formats embedded "${twins[@]}" -only stock-12 -bytes 250000000 -librdkafka 'python3 bench/librdkafka-perf-test.py'
	formats embedded "${twins[@]}" -only latency
	operations "${twins[@]}" -only produce,produce-light,fanout
}

volume() {
	local mounted=$work/volume
	mkdir "$mounted"
	start disk 'is mounted' "$bench" disk "$mounted"
	start_kafka "$mounted/kafka" log.flush.interval.messages=1
	local compare=(formats 'embedded,batch' -kafka 127.0.0.1:19092 -warmup 1)
	TMPDIR=$mounted "${compare[@]}" -only 1k -bytes 100000000
	TMPDIR=$mounted "${compare[@]}" -only latency
	TMPDIR=$mounted "${compare[@]}" -only stock-1,stock-12 -bytes 40000000 "${cold_java[@]}" -rounds "$few_rounds"
	start gateway 'is ready on' "$gateway" --listen 127.0.0.1:19095 --admin.listen= --log.level warn \
		--storage.dir "$mounted/gateway"
	"$bench" -warmup 0 -rounds 3 -only overload -bystanders -clients 4 -partitions 1000 -offered 20,80 -duration 8s 127.0.0.1:19095
}

network() {
	formats batch -delay 2ms -only 1k -bytes 160000000
	formats batch -delay 2ms -only latency,transactions
	formats batch -delay 2ms -only stock-1 -bytes 64000000 "${cold_java[@]}" -rounds "$few_rounds"
}

codec() {
	"$bench" formats -iggy "$IGGY_SERVER_0_10" -gateway "$(gateway_with uncompressed --iggy.fetch_compression=none)" -baseline "$gateway" \
		-rounds "$many_rounds" -fsync=false -servers record,baseline -only zstd-16k -bytes 80000000
}

failover() {
	"$bench" scaleout -iggy "$IGGY_SERVER_0_10" -gateway "$gateway"
}

footprint() {
	local command="$gateway --listen 127.0.0.1:19095 --admin.listen= --log.level warn --max_connections 20000 --storage.dir $work/gateway"
	"$bench" -rounds "$rounds" -only startup -start-a "$command" 127.0.0.1:19095
	# shellcheck disable=SC2086 # the command is split at spaces, as bench splits it
	start gateway 'is ready on' $command
	"$bench" -only idle 127.0.0.1:19095
	go test -run '^$' -bench Filter -count 3 ./internal/test/plugins
	go test -run '^$' -bench Validation -count 3 ./bench
}

# resources STEP prints what each server holds after a step, and the CPU time that it has used since its start.
resources() {
	for pid in "${running[@]}"; do
		local files=("/proc/$pid/fd/"*)
		awk -v step="$1" -v files=${#files[@]} -v tick="$(getconf CLK_TCK)" -v page="$(getconf PAGESIZE)" \
			'{ printf "%-10s %-18s %7.1f MB %6d files %7.2f s\n", step, $2, $24 * page / 1e6, files, ($14 + $15) / tick }' "/proc/$pid/stat"
	done
}

# timed LABEL COMMAND... prints how long a command takes, and drops its output.
timed() {
	local TIMEFORMAT="%6R s  $1"
	time "${@:2}" >/dev/null
}

# start_backend BACKEND DIRECTORY [FLAG...] starts a gateway, and for the backend iggy its server.
start_backend() {
	local storage=(--storage.dir "$2")
	if [ "$1" = iggy ]; then
		storage=(--storage.backend iggy --iggy.address 127.0.0.1:19096)
		mkdir -p "$2"
		IGGY_PATH=$2 scripts/repair-iggy-0.10.sh "$2"
		start iggy 'server running' IGGY_ROOT_USERNAME=iggy IGGY_ROOT_PASSWORD=iggy IGGY_TCP_ADDRESS=127.0.0.1:19096 \
			IGGY_HTTP_ENABLED=false IGGY_QUIC_ENABLED=false IGGY_WEBSOCKET_ENABLED=false IGGY_PATH="$2" \
			IGGY_LOGGING_FILE_ENABLED=false IGGY_SHARDING_CPU_ALLOCATION=1 IGGY_SHARDING_PIN_CORES=false \
			"$IGGY_SERVER_0_10"
	fi
	start gateway 'is ready on' "$gateway" --listen 127.0.0.1:19095 --admin.listen= --log.level warn "${storage[@]}" "${@:3}"
}

tasks() {
	. bench/tasks.sh
	for backend in iggy embedded; do
		printf '\n%s\n' "$backend"
		start_kafka "$work/kafka-tasks-$backend"
		start_backend "$backend" "$work/tasks-$backend" --admin.listen 127.0.0.1:19097 --registry.listen 127.0.0.1:19098 \
			--iggy.compaction.interval 100ms --storage.compaction.interval 100ms
		time_tasks "$backend"
		stop_servers
	done
}

chores() {
	start_kafka "$work/kafka-chores"
	start_backend iggy "$work/chores" --groups.initial_rebalance_delay 0s
	local compare=(-rounds 2 -duration 2s 127.0.0.1:19095 127.0.0.1:19092)
	"$bench" -only waits,topics,upkeep,jobs -partitions 200 "${compare[@]}"
	"$bench" -only topics,upkeep,jobs -partitions 1 "${compare[@]}"
}

# fill_partitions BACKEND COUNT gives new servers COUNT partitions, in topics of 100, with one record in each.
fill_partitions() {
	local data=$work/$1-$2 client=(-b 127.0.0.1:19095 --timeout 5m) topics
	mapfile -t topics < <(seq -f 'topic-%g' $(($2 / 100)))
	printf '\n%s, %d partitions\n' "$1" "$2"
	start_backend "$1" "$data"
	resources started
	for topic in "${topics[@]}"; do
		"$gateway" topics create "$topic" --partitions 100 "${client[@]}" >/dev/null
		seq -f '%g value' 0 99 | "$gateway" produce "$topic" -q -f '%p %v\n' "${client[@]}"
	done
	"$gateway" consume "${topics[@]}" -n "$2" "${client[@]}" >/dev/null
	resources filled
	sleep 20
	resources 'idle 20 s'
	timeout 20 "$gateway" consume "${topics[@]}" -o end "${client[@]}" || [ $? = 124 ]
	resources 'read 20 s'
	du -sk "$data"
	stop_servers
	timed 'start again' start_backend "$1" "$data"
	resources restarted
	timed 'then read each partition' "$gateway" consume "${topics[@]}" -n "$2" "${client[@]}"
	stop_servers
}

partitions() {
	for count in 100 1000; do
		fill_partitions embedded "$count"
		fill_partitions iggy "$count"
	done
	fill_partitions embedded 4000 # Iggy would need over 20,000 open files
}

backup() {
	local run=("$bench" backup -gateway "$gateway" -rounds 3 -duration 3s) mounted=$work/backup-volume
	"${run[@]}" -partitions 1000 -bytes 1000000000
	"${run[@]}" -partitions 10000 -segments 10 -bytes 100000000 -rounds 1
	"${run[@]}" -partitions 100 -bytes 10000000000 -rounds 1
	mkdir "$mounted"
	start disk 'is mounted' "$bench" disk "$mounted"
	TMPDIR=$mounted "${run[@]}" -partitions 12 -bytes 500000000 -fsync -to "$work" -rounds 1
}

validated() {
	"$bench" validated -gateway "$gateway" -baseline "${BASELINE:-}"
}

filtered() {
	go build -C examples/recordfilter -o "$work/recordfilter"
	"$bench" filtered -gateway "$work/recordfilter"
}

ulimit -n 20000
[ -n "${GATEWAY:-}" ] || make build
[ -n "${BENCH:-}" ] || go build -o "$bench" ./bench
for part in "${parts[@]}"; do
	printf '\n=== %s\n' "$part"
	"$part"
	stop_servers
done
