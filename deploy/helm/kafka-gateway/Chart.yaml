apiVersion: v2
name: kafka-gateway
description: An active and a standby Iggy Kafka Gateway in front of an Apache Iggy server or cluster
type: application
version: 0.2.0
