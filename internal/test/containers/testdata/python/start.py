"""Starts an image with Testcontainers' module, prints its address, and stops it after a line of input."""
import sys

from testcontainers.community.kafka import KafkaContainer

for container in KafkaContainer(sys.argv[1]), KafkaContainer(sys.argv[2]).with_kraft():
    with container:
        print("bootstrap", container.get_bootstrap_server(), flush=True)
        input()
