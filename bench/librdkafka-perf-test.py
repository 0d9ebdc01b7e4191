"""The load of kafka-producer-perf-test, from librdkafka with its defaults. Requires the package confluent-kafka."""
import argparse
import os
import sys
import time

from confluent_kafka import Producer

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--bootstrap-server", required=True)
parser.add_argument("--topic", required=True)
parser.add_argument("--num-records", type=int, required=True)
parser.add_argument("--record-size", type=int, required=True)
parser.add_argument("--throughput", type=int, choices=[-1])
args = parser.parse_args()

producer = Producer({
    "bootstrap.servers": args.bootstrap_server,
    # A call of Python for each success would limit the rate.
    "delivery.report.only.error": True, "on_delivery": lambda error, _: error and sys.exit(str(error)),
})
producer.list_topics(args.topic, timeout=60)
value = os.urandom(args.record_size)
sent = 0
begin = time.monotonic()
while sent < args.num_records:
    try:
        producer.produce(args.topic, value)
        sent += 1
    except BufferError:
        producer.poll(0.001)  # the server is behind
producer.flush()
print(f"{sent} records sent, {sent / (time.monotonic() - begin):f} records/sec")
