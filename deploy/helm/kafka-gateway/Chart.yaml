apiVersion: v2
name: kafka-gateway
description: Iggy Kafka Gateways, several active ones or one with standbys, in front of an Apache Iggy server or cluster
type: application
version: 0.5.0
appVersion: 0.5.0
