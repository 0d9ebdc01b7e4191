"""Produces 0, 1, 2... to TOPIC-input, and copies that to TOPIC in transactions. Arguments: topic key=value..."""

import itertools
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

output, config = sys.argv[1], dict(arg.split("=", 1) for arg in sys.argv[2:])
source, numbers = Producer({**config, "enable.idempotence": True}), itertools.count()
producer = Producer({**config, "transactional.id": output})
consumer = Consumer({**config, "group.id": output, "auto.offset.reset": "earliest", "enable.auto.commit": False})


def fail(error, _=None):
    if error is not None:
        print(error, file=sys.stderr, flush=True)
        os._exit(1)


def send_number():
    source.produce(output + "-input", str(next(numbers)), on_delivery=fail)
    source.poll(0)


def retry(call, *args):
    """librdkafka leaves it to the application to repeat a call whose error is retriable."""
    while True:
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
            time.sleep(1)


def copy(messages):
    identity, positions = consumer.consumer_group_metadata(), consumer.position(consumer.assignment())
    producer.begin_transaction()
    for m in messages:
        producer.produce(output, m.value())
    producer.flush()
    time.sleep(0.5)
    send_number()
    retry(producer.send_offsets_to_transaction, positions, identity)
    retry(producer.commit_transaction)


def rewind():
    for p in consumer.committed(consumer.assignment()):
        if p.offset < 0:
            p.offset = OFFSET_BEGINNING
        consumer.seek(p)


consumer.subscribe([output + "-input"])
producer.init_transactions()
while True:
    send_number()
    messages = [m for m in consumer.consume(1000, timeout=0.05) if m.error() is None]
    if not messages or not consumer.assignment():
        time.sleep(0.5)
        continue
    try:
        copy(messages)
    except KafkaException as e:
        print(e, file=sys.stderr, flush=True)
        if not e.args[0].txn_requires_abort():
            fail(e)
        retry(producer.abort_transaction)  # The consumer gives up its partitions after session.timeout.ms.
        rewind()
