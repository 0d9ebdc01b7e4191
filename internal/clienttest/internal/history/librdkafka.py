"""The librdkafka clients of the workload. script.go defines the argument, the input and the output."""

import itertools
import json
import os
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor, TimeoutError

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PAUSE, WINDOW, MAX_QUEUED, TIMEOUT, COPY_TIMEOUT = 0.1, 5, 60, 10, 60
config = json.loads(sys.argv[1])
common = {
    "bootstrap.servers": config["Brokers"], "socket.timeout.ms": 10000, "reconnect.backoff.max.ms": 200,
    "retry.backoff.max.ms": 200, "topic.metadata.refresh.interval.ms": 1000, "log_level": 5,
}
now, stopped = 0, False
output_lock, tick = threading.Lock(), threading.Condition()


def emit(**event):
    with output_lock:
        print(json.dumps(event), flush=True)


def fail(client, step, error, **transaction):
    # librdkafka does not retry a request that was waiting for a broker when Metadata dropped that broker.
    gave_up = error.retriable() or error.name() == "_DESTROY_BROKER" and error.txn_requires_abort() and not error.fatal()
    if not stopped:
        emit(Failure={"Client": client, "Step": step, "Code": max(error.code(), 0), "Detail": str(error), "GaveUp": gave_up, **transaction})


def retry(call):
    """Repeats a call of the transactional API while its error is retriable."""
    while True:
        try:
            return call(TIMEOUT)
        except KafkaException as e:
            if stopped or not e.args[0].retriable():
                raise
            time.sleep(PAUSE)


def rest():
    """Waits for the clock, and returns whether the client should go on."""
    with tick:
        if not stopped:
            tick.wait()
    return not stopped


class Sender:
    """An idempotent producer that sends numbered records. It retries without limit."""

    def __init__(self, identity):
        self.name, self.id, self.sequence = identity["Name"], identity["ID"], itertools.count()
        self.starts = threading.Event()

    def connect(self):
        self.producer = Producer({**common, "enable.idempotence": True, "linger.ms": 0, "message.timeout.ms": 0, "request.timeout.ms": 2000})

    def send(self, acknowledged=lambda: None):
        for partition, prefix in enumerate(config["KeyPrefixes"]):
            sequence = next(self.sequence)

            def delivered(error, message, sequence=sequence):
                offset = message.offset()
                emit(Send={"Producer": self.id, "Sequence": sequence, "Partition": message.partition(),
                           "Offset": -1 if offset is None or offset < 0 else offset, "Acknowledged": error is None})
                if error is None:
                    acknowledged()
                else:
                    fail(self.name, "produce", error)

            value = f"{self.id}/{sequence}"
            self.producer.produce(config["Topic"], value, f"{prefix}{value};", partition, on_delivery=delivered)

    def flush(self):
        while self.producer.flush(PAUSE) and not stopped:
            pass
        self.producer.purge()  # reports what remains
        self.producer.flush(TIMEOUT)

    def fetch_metadata(self):
        """Without metadata, records would wait in the client until they all fit in one batch."""
        while not stopped:
            try:
                return self.producer.list_topics(config["Topic"], TIMEOUT)
            except KafkaException:
                time.sleep(PAUSE)

    def run(self):
        self.connect()
        while rest():
            if len(self.producer) < MAX_QUEUED:
                self.send(lambda start=now: emit(Progress={"Client": self.name, "Start": start}))
            self.producer.poll(0)
        self.flush()

    def run_new(self, started):
        """Runs a series of producers that each fill the window of every partition once."""
        while not stopped:
            self.connect()
            self.producer.produce(config["WarmUp"], "")
            self.flush()
            self.fetch_metadata()
            while rest():
                start = now
                if self.starts.is_set():
                    break
                emit(Progress={"Client": self.name, "Start": start})
            else:
                return
            self.starts.clear()
            for _ in range(WINDOW):
                self.send()
                time.sleep(PAUSE)
            if started.wait() == 0:
                emit(Started=True)
            self.flush()


def send_offsets(producer, offsets, identity):
    """librdkafka can hang here for good once it has dropped the coordinator's broker (its issues 5456 and 5511)."""
    worker = ThreadPoolExecutor(1)
    try:
        worker.submit(producer.send_offsets_to_transaction, offsets, identity, TIMEOUT).result(TIMEOUT)
    except TimeoutError:
        raise KafkaException(KafkaError(KafkaError._TIMED_OUT, "send_offsets_to_transaction did not return", retriable=True))
    finally:
        worker.shutdown(wait=False)


class Copier:
    """An exactly-once copier. After an error it replaces its clients, which rewinds to the committed offsets."""

    def __init__(self, identity):
        self.name, self.group, self.protocol = identity["Name"], identity["Group"], identity["Protocol"]
        self.messages = []

    def run(self):
        settings = {"group.id": self.group, "group.protocol": self.protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                    "fetch.wait.max.ms": 200, "fetch.error.backoff.ms": 100}
        if self.protocol == "classic":
            settings |= {"partition.assignment.strategy": "range", "session.timeout.ms": 6000, "heartbeat.interval.ms": 200,
                         "max.poll.interval.ms": 10000}
        while rest():
            consumer = Consumer(common | settings)
            producer = Producer(common | {"transactional.id": self.name, "transaction.timeout.ms": COPY_TIMEOUT * 1000})
            try:
                retry(producer.init_transactions)
                consumer.subscribe([config["Topic"]], on_revoke=self.forget, on_lost=self.forget)
                while rest() and self.copy(consumer, producer):
                    pass
            except KafkaException as e:
                fail(self.name, "initialize", e.args[0])
            if not stopped:
                consumer.close()

    def forget(self, _, partitions):
        revoked = {p.partition for p in partitions}
        self.messages = [m for m in self.messages if m.partition() not in revoked]

    def copy(self, consumer, producer):
        """Returns whether the clients are still usable."""
        # The identity must be the one under which the records were read, so it comes first.
        start, identity, self.messages = now, consumer.consumer_group_metadata(), []
        while len(self.messages) < 2000 and (message := consumer.poll(0)) is not None:
            if not message.error():
                self.messages.append(message)
        if not self.messages:
            return True
        step, began, offsets = "produce", time.monotonic(), {}
        try:
            producer.begin_transaction()
            for m in self.messages:
                producer.produce(self.group, m.value(), partition=m.partition())
                offsets[m.partition()] = TopicPartition(m.topic(), m.partition(), m.offset() + 1)
            step = "send offsets"
            send_offsets(producer, list(offsets.values()), identity)
            step = "end"
            retry(producer.commit_transaction)
        except KafkaException as e:
            fail(self.name, step, e.args[0], Age=int((time.monotonic() - began) * 1e9), Timeout=COPY_TIMEOUT * 10**9)
            return False
        emit(Progress={"Client": self.name, "Start": start})
        return True


def crash(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = crash
steady, *newcomers = map(Sender, config["Producers"])
barrier = threading.Barrier(len(newcomers))
senders = [threading.Thread(target=steady.run)] + [threading.Thread(target=n.run_new, args=[barrier]) for n in newcomers]
for thread in senders + [threading.Thread(target=Copier(c).run) for c in config["Copiers"]]:
    thread.start()
for line in sys.stdin:
    if line == "start\n":
        for newcomer in newcomers:
            newcomer.starts.set()
    else:
        now = int(line)
    with tick:
        tick.notify_all()
with tick:
    stopped = True
    tick.notify_all()
for thread in senders:
    thread.join()
with output_lock:
    os._exit(0)  # the copiers end as in a crash
