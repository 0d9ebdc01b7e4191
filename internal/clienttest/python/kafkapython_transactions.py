"""The transactional producer of kafka-python."""

import os

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.structs import OffsetAndMetadata

import harness

SEVERAL_BROKERS = int(os.environ.get("KAFKA_GATEWAY_TEST_GATEWAYS") or 1) > 1


class Client:
    def __init__(self, addr):
        self.addr = addr

    def init(self, id):
        self.producer = KafkaProducer(bootstrap_servers=self.addr, transactional_id=id)
        self.producer.init_transactions()

    def send(self, topic, values):
        self.producer.begin_transaction()
        futures = (self.producer.send(topic, value.encode(), partition=i % 3) for i, value in enumerate(values))
        # If one broker refuses a batch while another has one in flight, this library's sender thread
        # fails in abort_undrained_batches forever. With several, each record therefore waits for the last.
        for future in futures if SEVERAL_BROKERS else list(futures):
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
