"""The transactional producer of confluent-kafka (librdkafka)."""

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

import harness


class Client:
    def __init__(self, addr):
        self.addr = addr

    def init(self, id):
        self.producer = Producer({"bootstrap.servers": self.addr, "transactional.id": id})
        self.producer.init_transactions()

    def send(self, topic, values):
        errors = []
        self.producer.begin_transaction()
        for i, value in enumerate(values):
            self.producer.produce(topic, value, partition=i % 3, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        for error in filter(None, errors):
            raise KafkaException(error)

    def end(self, commit):
        self.producer.commit_transaction() if commit else self.producer.abort_transaction()

    def copy(self, group, source, target, count, commit, metadata=""):
        consumer = Consumer({"bootstrap.servers": self.addr, "group.id": group, "isolation.level": "read_committed",
                             "auto.offset.reset": "earliest", "enable.auto.commit": False})
        consumer.subscribe([source])
        values, offsets = [], {}
        while len(values) < count:
            message = consumer.poll()
            if message.error():
                raise KafkaException(message.error())
            values.append(message.value())
            offsets[message.partition()] = TopicPartition(source, message.partition(), message.offset() + 1, metadata)
        self.send(target, values)
        try:
            self.producer.send_offsets_to_transaction(list(offsets.values()), consumer.consumer_group_metadata())
            self.end(commit)
        finally:
            consumer.close()


harness.main(Client)
