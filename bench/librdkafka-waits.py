"""The measurement waits of bench, from librdkafka: ADDRESS NARROW WIDE PARTITIONS REPEATS. Requires the package confluent-kafka."""
import sys
import time
from contextlib import contextmanager

from confluent_kafka import Consumer, Producer, ShareConsumer, TopicPartition

address, narrow, wide = sys.argv[1:4]
partitions, repeats = map(int, sys.argv[4:])
connection = {"bootstrap.servers": address, "log_level": 3}


@contextmanager
def timed(name):
    began = time.perf_counter()
    yield
    print(f"librdkafka: {name}\t{(time.perf_counter() - began) * 1000}")


def send(producer, topic, count=1):
    for partition in range(count):
        producer.produce(topic, b"x", partition=partition, on_delivery=lambda error, _: error and sys.exit(str(error)))
    producer.flush()


producer = Producer(connection | {"linger.ms": 0})
for _ in range(repeats):
    with timed("one record"):
        send(producer, narrow)
producer.list_topics(wide, timeout=60)
with timed("first write"):
    send(producer, wide, partitions)

consumer = Consumer(connection | {"group.id": narrow, "enable.auto.commit": False})
for offset in range(repeats):
    with timed("offset commit"):
        consumer.commit(offsets=[TopicPartition(narrow, 0, offset)], asynchronous=False)

transactional = Producer(connection | {"linger.ms": 0, "transactional.id": narrow})
transactional.init_transactions()
for offset in range(repeats):
    with timed("transaction with offsets"):
        transactional.begin_transaction()
        send(transactional, narrow)
        transactional.send_offsets_to_transaction([TopicPartition(narrow, 0, offset)], consumer.consumer_group_metadata())
        transactional.commit_transaction()
consumer.close()

worker = ShareConsumer(connection | {"group.id": narrow + "-share"})
worker.subscribe([narrow])
done = 0
while done < repeats:
    send(producer, narrow)
    if worker.poll(1.0):  # a new share group begins at the end of the topic, so it may miss the first jobs
        with timed("share job"):
            errors = [error for error in worker.commit_sync().values() if error]
        if errors:
            sys.exit(str(errors[0]))
        done += 1
worker.close()
