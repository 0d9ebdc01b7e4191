"""The transactional producer of kafka-python."""

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.structs import OffsetAndMetadata

import harness


class Client:
    def __init__(self, addr):
        self.addr = addr

    def init(self, id):
        self.producer = KafkaProducer(bootstrap_servers=self.addr, transactional_id=id)
        self.producer.init_transactions()

    def send(self, topic, values):
        self.producer.begin_transaction()
        for future in [self.producer.send(topic, value.encode(), partition=i % 3) for i, value in enumerate(values)]:
            future.get()

    def end(self, commit):
        self.producer.commit_transaction() if commit else self.producer.abort_transaction()

    def copy(self, group, source, target, count, commit):
        consumer = KafkaConsumer(source, bootstrap_servers=self.addr, group_id=group, isolation_level="read_committed",
                                 auto_offset_reset="earliest", enable_auto_commit=False)
        values, offsets = [], {}
        while len(values) < count:
            record = next(consumer)
            values.append(record.value.decode())
            offsets[TopicPartition(source, record.partition)] = OffsetAndMetadata(record.offset + 1, "", -1)
        self.send(target, values)
        self.producer.send_offsets_to_transaction(offsets, group)
        self.end(commit)
        consumer.close()


harness.main(Client)
