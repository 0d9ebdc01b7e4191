// The line protocol of clienttest.TransactionScript (see ../transactions.go) for kafkajs.
'use strict'

const { addr, load, Records, serve } = require('./harness')
const { Kafka, logLevel } = load('kafkajs')

const kafka = new Kafka({
  brokers: [addr], connectionTimeout: 30000, logLevel: logLevel.WARN, logCreator: () => e => console.error(JSON.stringify(e)),
})
let producer, transaction

const ops = {
  async init({ id }) {
    producer = kafka.producer({ transactionalId: id, idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    // The first transaction gets the producer ID, and fences earlier producers.
    transaction = await producer.transaction()
  },

  async send({ topic, values }) {
    transaction ??= await producer.transaction()
    await transaction.send({ topic, messages: values.map((value, i) => ({ value, partition: i % 3 })) })
  },

  async end({ commit }) {
    await (commit ? transaction.commit() : transaction.abort())
    transaction = undefined
  },

  async copy({ group, source, target, count, commit }) {
    const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 200, readUncommitted: false })
    const records = new Records()
    await consumer.subscribe({ topic: source, fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async record => records.put(record) })
    const values = []
    const offsets = new Map()
    while (values.length < count) {
      for (const { partition, message } of await records.take()) {
        values.push(message.value)
        offsets.set(partition, { partition, offset: String(Number(message.offset) + 1) })
      }
    }
    await ops.send({ topic: target, values })
    await transaction.sendOffsets({ consumerGroupId: group, topics: [{ topic: source, partitions: [...offsets.values()] }] })
    await ops.end({ commit })
    await consumer.disconnect()
  },
}

serve(ops)
