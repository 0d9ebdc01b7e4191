"""Produces 0, 1, 2... with kafka-python or aiokafka. Arguments: library topic key=value..."""

import asyncio
import itertools
import json
import sys
import time

import aiokafka
import kafka

library, topic, brokers = sys.argv[1], sys.argv[2], sys.argv[3].split("=")[1]
config = {key: json.loads(value) for key, value in (arg.split("=") for arg in sys.argv[4:])}


async def produce_with_aiokafka():
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=brokers, **config) as producer:
        for n in itertools.count():
            await producer.send_and_wait(topic, str(n).encode())
            await asyncio.sleep(0.5)


def produce_with_kafka_python():
    producer = kafka.KafkaProducer(bootstrap_servers=brokers, **config)
    for n in itertools.count():
        producer.send(topic, str(n).encode()).get()
        time.sleep(0.5)


if library == "aiokafka":
    asyncio.run(produce_with_aiokafka())
else:
    produce_with_kafka_python()
