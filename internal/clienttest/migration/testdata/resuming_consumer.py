"""A librdkafka consumer that keeps its offset and leader epoch in a file; see ../consumers_test.go."""
import sys
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition

addr, file, last = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
consumer = Consumer({
    "bootstrap.servers": addr, "group.id": "unused", "enable.auto.commit": False, "isolation.level": "read_committed",
    "auto.offset.reset": "error", "max.partition.fetch.bytes": 500,
})
offset, epoch = map(int, file.read_text().split())
consumer.assign([TopicPartition("events", 0, offset, leader_epoch=epoch)])
while True:
    message = consumer.poll(0.2)
    if message is None:
        print("position", consumer.position([TopicPartition("events", 0)])[0].offset, flush=True)
    elif message.error():
        if "truncation" not in message.error().str():
            sys.exit(str(message.error()))
        print("truncated")
        break
    else:
        value = message.value().decode()
        print("record", message.offset(), value, flush=True)
        file.write_text(f"{message.offset() + 1} {message.leader_epoch()}")
        if value == last:
            break
consumer.close()
