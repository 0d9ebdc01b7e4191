"""The measurement upkeep of bench, from librdkafka: ADDRESS TOPIC PARTITIONS FIRST_TIMESTAMP REPEATS STRIDE. Requires the package confluent-kafka."""
import sys
import time
from contextlib import contextmanager

from confluent_kafka import ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, OffsetSpec

address, topic = sys.argv[1:3]
partitions, first, repeats, stride = map(int, sys.argv[3:])
connection = {"bootstrap.servers": address, "log_level": 3}
offsets = range(1, repeats * stride, stride)


@contextmanager
def timed(name):
    began = time.perf_counter()
    yield
    print(f"librdkafka: {name}\t{(time.perf_counter() - began) * 1000}")


def results(futures):
    return [future.result() for future in futures.values()]


def everywhere(*offset):
    return [TopicPartition(topic, partition, *offset) for partition in range(partitions)]


admin = AdminClient(connection)
for offset in offsets:
    with timed("search by time"):
        found = results(admin.list_offsets(dict.fromkeys(everywhere(), OffsetSpec.for_timestamp(first + 1000 * offset))))
    if found[0].offset != offset:
        sys.exit(f"found offset {found[0].offset} instead of {offset}")
for offset in offsets:
    results(admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(topic, everywhere(offset))]))
    with timed("delete a group"):
        results(admin.delete_consumer_groups([topic]))
for offset in offsets:
    retention = ConfigEntry("retention.ms", str(86_400_000 + offset), incremental_operation=AlterConfigOpType.SET)
    with timed("change a config"):
        results(admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[retention])]))
for offset in offsets:
    with timed("delete records"):
        results(admin.delete_records(everywhere(offset)))

producer = Producer(connection | {"linger.ms": 0, "transactional.id": topic})
producer.init_transactions()
for _ in offsets:
    with timed("aborted transaction"):
        producer.begin_transaction()
        for partition in range(partitions):
            producer.produce(topic, b"x", partition=partition)
        producer.flush()
        producer.abort_transaction()

with timed("add partitions"):
    results(admin.create_partitions([NewPartitions(topic, 2 * partitions)]))
