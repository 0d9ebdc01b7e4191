"""Consumes a topic in a share group with librdkafka: ADDRESS TOPIC GROUP COUNT.

Releases each record at its first delivery, and accepts and prints it at the next.
"""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

address, topic, group, count = sys.argv[1:]
consumer = ShareConsumer({"bootstrap.servers": address, "group.id": group, "share.acknowledgement.mode": "explicit"})
consumer.subscribe([topic])
left = int(count)
while left > 0:
    for message in consumer.poll(1.0):
        if message.error():
            sys.exit(str(message.error()))
        if message.delivery_count() == 1:
            consumer.acknowledge(message, AcknowledgeType.RELEASE)
        else:
            consumer.acknowledge(message, AcknowledgeType.ACCEPT)
            print(message.value().decode())
            left -= 1
    for error in consumer.commit_sync().values():
        if error:
            sys.exit(str(error))
consumer.close()
