apiVersion: v2
name: kafka-gateway
description: The Iggy Kafka Gateway, in front of an Apache Iggy server or cluster, or with its embedded store
type: application
version: 1.0.0-rc.10
appVersion: 1.0.0-rc.10
