"""Reads a compacted topic with librdkafka until the position is the high watermark, as Quix Streams does.

Arguments: brokers, topic, and the seconds after which it gives up. It prints a Restore.
"""

import json
import sys
import time

from confluent_kafka import Consumer, TopicPartition

brokers, topic, timeout = sys.argv[1], sys.argv[2], float(sys.argv[3])
consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic, "enable.auto.commit": False, "fetch.wait.max.ms": 100})
partition, table, position = TopicPartition(topic, 0, 0), {}, 0
end = consumer.get_watermark_offsets(partition, timeout)[1]
consumer.assign([partition])
deadline = time.monotonic() + timeout
while position < end and time.monotonic() < deadline:
    message = consumer.poll(0.1)
    if message is not None and not message.error():
        table[message.key().decode()] = message.value() and message.value().decode()
    position = consumer.position([partition])[0].offset
print(json.dumps({"Table": {k: v for k, v in table.items() if v}, "Position": position, "HighWatermark": end}))
consumer.close()
