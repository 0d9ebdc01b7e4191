import contextlib, json, subprocess, time, urllib.request, pytest
from confluent_kafka import Consumer, KafkaException, Producer

class Gateway:
    def __init__(self, directory):
        self.directory, self.kafka = directory, "127.0.0.1:0"

    def start(self):
        command = ["kafka-gateway", "--dev", "--faults", "--exit-with-stdin", f"--storage.dir={self.directory}",
                   f"--listen={self.kafka}", "--admin.listen=127.0.0.1:0", "--registry.listen=127.0.0.1:0"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdout.readline(), "the gateway did not start"
        addresses = json.loads(self.process.stdout.readline())
        self.kafka, self.admin = addresses["kafka"], addresses["admin"]

    def stop(self):
        self.process.communicate()

    def faults(self, method, path="", **rule):
        body = json.dumps(rule).encode() if rule else None
        with urllib.request.urlopen(urllib.request.Request(f"{self.admin}/debug/faults{path}", body, method=method)) as response:
            return json.load(response)

    def add(self, **rule):
        return self.faults("POST", **rule)["id"]

    def fired(self, rule):
        return self.faults("GET", f"/{rule}")["fired"]

    def producer(self, config={}):
        return Producer({"bootstrap.servers": self.kafka, **config})

    def consumer(self, **callbacks):
        consumer = Consumer({"bootstrap.servers": self.kafka, "group.id": "billing", "auto.offset.reset": "earliest",
                             "enable.auto.commit": False, "heartbeat.interval.ms": 100})
        consumer.subscribe(["orders"], **callbacks)
        return contextlib.closing(consumer)

@pytest.fixture
def gateway(tmp_path):
    gateway = Gateway(tmp_path)
    gateway.start()
    yield gateway
    gateway.stop()

def send(producer):
    """Sends a record, and returns its offset."""
    sent = []
    producer.produce("orders", "a", on_delivery=lambda error, message: sent.append(error or message.offset()))
    producer.flush(60)
    return sent[0]

def poll_until(consumer, condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert consumer.poll(0.1) is None and time.monotonic() < deadline

def test_retried_send(gateway):
    rule = gateway.add(api="Produce", topic="orders", error="NOT_ENOUGH_REPLICAS", times=2)
    assert send(gateway.producer({"enable.idempotence": True})) == 0
    assert gateway.fired(rule) == 2

def test_lost_response(gateway):
    gateway.add(api="Produce", close=True, after=True, times=1)
    assert send(gateway.producer({"enable.idempotence": False})) == 1

def test_slow_fetch(gateway):
    rule = gateway.add(api="Fetch", topic="orders", delay="1h")
    send(gateway.producer())
    with gateway.consumer() as consumer:
        poll_until(consumer, lambda: gateway.fired(rule) > 0)
        gateway.faults("DELETE")
        assert consumer.poll(60).value() == b"a"

def test_failed_commit(gateway):
    gateway.add(api="OffsetCommit", group="billing", error="ILLEGAL_GENERATION", times=1)
    send(gateway.producer())
    with gateway.consumer() as consumer:
        with pytest.raises(KafkaException, match="ILLEGAL_GENERATION"):
            consumer.commit(consumer.poll(60), asynchronous=False)
        assert consumer.poll(30).offset() == 0  # it rejoins, and gets the record again

def test_forced_rebalance(gateway):
    revoked = []
    send(gateway.producer())
    with gateway.consumer(on_revoke=lambda _, partitions: revoked.extend(partitions)) as consumer:
        consumer.commit(consumer.poll(60), asynchronous=False)
        gateway.add(api="Heartbeat", group="billing", error="REBALANCE_IN_PROGRESS", times=1)
        poll_until(consumer, lambda: revoked)
        assert send(gateway.producer()) == consumer.poll(30).offset()

def test_fenced_producer(gateway):
    def transact():
        producer = gateway.producer({"transactional.id": "payments"})
        producer.init_transactions()
        producer.begin_transaction()
        send(producer)
        producer.commit_transaction()
    gateway.add(api="EndTxn", error="PRODUCER_FENCED", times=1)
    with pytest.raises(KafkaException, match="_FENCED"):
        transact()
    transact()  # only a new producer can continue

def test_restart(gateway):
    producer = gateway.producer({"enable.idempotence": True})
    assert send(producer) == 0
    gateway.stop()
    gateway.start()
    assert send(producer) == 1
