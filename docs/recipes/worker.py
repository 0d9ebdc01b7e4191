"""A worker for the queue of docs/tasks/job-queue.md. It needs confluent-kafka."""
import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, ShareConsumer


def run(job):
    """Replace this with your own work. Here, a job is a number of milliseconds to sleep."""
    time.sleep(int(job) / 1000)
    print("finished", job.decode(), flush=True)


def attempt(job):
    try:
        run(job)
        return AcknowledgeType.ACCEPT
    except Exception as error:
        print("a job has failed:", error, file=sys.stderr)
        return AcknowledgeType.RELEASE


config = {
    "bootstrap.servers": "127.0.0.1:9092",
    "group.id": "workers",
    "share.acknowledgement.mode": "explicit",
    # A poll can still return a producer's whole batch, whose jobs must all finish within one lock.
    "max.poll.records": 1,
    # Stay in the group for as long as the longest lock.
    "max.poll.interval.ms": 3600000,
}

# On Ctrl-C or SIGTERM, finish the jobs of the current poll and close the consumer.
stopping = threading.Event()
for number in signal.SIGINT, signal.SIGTERM:
    signal.signal(number, lambda *_: stopping.set())

with ShareConsumer(config) as consumer:
    consumer.subscribe(["jobs"])
    while not stopping.is_set():
        for job in consumer.poll(1.0):
            if job.error():
                print("cannot read a job:", job.error(), file=sys.stderr)
                continue
            consumer.acknowledge(job, attempt(job.value()))
            for error in consumer.commit_sync().values():
                if error:
                    print("a job may run again:", error, file=sys.stderr)
