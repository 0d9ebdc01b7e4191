"""Runs one command with Iggy's Python client, on partition 0 of a topic in the stream "kafka".

Usage: native.py ADDRESS USERNAME PASSWORD TOPIC create | send PAYLOAD... | poll
"""

import asyncio
import json
import os
import sys

from apache_iggy import Consumer, Durability, IggyClient, PollingStrategy, SendMessage


async def main(address, username, password, topic, command, *payloads):
    client = IggyClient(address)
    await client.connect()
    await client.login_user(username, password)
    if command == "create":
        await client.create_topic("kafka", topic, 1, durability=Durability.PERSISTED)  # acks=all needs it
    elif command == "send":
        messages = [SendMessage(p, user_headers={"from": "python"}) for p in payloads]
        await client.send_messages("kafka", topic, 0, messages)
    else:
        polled = await client.poll_messages(
            "kafka", topic, consumer=Consumer.Single(1), partition_id=0,
            polling_strategy=PollingStrategy.Offset(0), count=100, auto_commit=False,
        )
        json.dump([describe(m) for m in polled], sys.stdout)


def describe(message):
    headers = message.user_headers().to_scalar_dict()
    return {
        "offset": message.offset(),
        "origin": message.origin_timestamp(),
        "payload": message.payload().decode(),
        "headers": {k: v.decode() if isinstance(v, bytes) else v for k, v in headers.items()},
    }


asyncio.run(asyncio.wait_for(main(*sys.argv[1:]), 60))
# The client's threads can abort the interpreter while it shuts down.
sys.stdout.flush()
os._exit(0)
