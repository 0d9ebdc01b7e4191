"""A transactional producer of confluent-kafka (librdkafka) that can abort while its records are in flight."""

from confluent_kafka import KafkaException, Producer

import harness


class Client:
    def __init__(self, addr):
        self.addr = addr

    def init(self, id):
        self.producer = Producer({"bootstrap.servers": self.addr, "transactional.id": id})
        self.producer.init_transactions()

    def send(self, topic, values):
        self.producer.begin_transaction()
        self.unreported = len(values)
        for i, value in enumerate(values):
            self.producer.produce(topic, value, partition=i % 3, on_delivery=self.count_report)

    def count_report(self, _error, _message):
        self.unreported -= 1

    def end(self, commit):
        if commit:
            self.producer.commit_transaction()
        elif self.unreported:
            self.abort_until_records_are_dropped()
        else:
            self.producer.abort_transaction()

    def abort_until_records_are_dropped(self):
        """Without a connection, this ends in a timeout, and a later call completes the abort."""
        while self.unreported:
            try:
                self.producer.abort_transaction(1)
            except KafkaException as e:
                if not self.unreported or not e.args[0].retriable():
                    raise


harness.main(Client)
