"""A librdkafka consumer that prints the events of Kafka's kafka-verifiable-consumer.

Usage: verifiable.py ADDRESS GROUP TOPIC PROTOCOL. It commits after each record and leaves on SIGTERM.
"""

import json
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException

address, group, topic, protocol = sys.argv[1:]
stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())


def emit(name, **fields):
    print(json.dumps({"name": name, **fields}), flush=True)


def report(name):
    return lambda _, partitions: emit(name, partitions=[{"partition": p.partition} for p in partitions])


consumer = Consumer({"bootstrap.servers": address, "group.id": group, "group.protocol": protocol,
                     "auto.offset.reset": "earliest", "enable.auto.commit": False,
                     **({"heartbeat.interval.ms": 500} if protocol == "classic" else {})})
consumer.subscribe([topic], on_assign=report("partitions_assigned"), on_revoke=report("partitions_revoked"))
while not stop.is_set():
    record = consumer.poll(0.1)
    if record is None:
        continue
    if record.error():
        raise KafkaException(record.error())
    emit("record_data", partition=record.partition(), offset=record.offset())
    consumer.commit(record, asynchronous=False)
consumer.close()
