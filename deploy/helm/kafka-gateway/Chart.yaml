apiVersion: v2
name: kafka-gateway
description: The Iggy Kafka Gateway, in front of an Apache Iggy server or cluster, or with its embedded store
type: application
version: 0.8.0
appVersion: 0.8.0
