"""Produces 0, 1, 2... to a topic, and prints what a group consumer reads. Arguments: topic key=value..."""

import itertools
import sys
import time

from confluent_kafka import Consumer, Producer

topic, config = sys.argv[1], dict(arg.split("=", 1) for arg in sys.argv[2:])
producer = Producer({**config, "enable.idempotence": True})
consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
for n in itertools.count():
    producer.produce(topic, str(n))
    producer.poll(0)
    for message in consumer.consume(1000, timeout=0):
        if message.error() is None:
            print(message.value().decode(), flush=True)
    time.sleep(0.02)
