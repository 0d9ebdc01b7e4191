// A KafkaJS consumer that keeps its offset in a file; see ../consumers_test.go. KafkaJS has no leader epochs.
'use strict'

const fs = require('node:fs')
const [modules, addr, file, last] = process.argv.slice(2)
const { Kafka, logLevel } = require('node:module').createRequire(`${modules}/`)('kafkajs')

async function main() {
  const kafka = new Kafka({ brokers: [addr], logLevel: logLevel.WARN, logCreator: () => e => console.error(JSON.stringify(e)), connectionTimeout: 30_000 })
  const consumer = kafka.consumer({ groupId: 'kafkajs', maxBytesPerPartition: 500, maxWaitTimeInMs: 200 })
  let done = false
  consumer.on(consumer.events.GROUP_JOIN, () => {
    consumer.seek({ topic: 'events', partition: 0, offset: fs.readFileSync(file, 'utf8').split(' ')[0] })
  })
  await consumer.connect()
  await consumer.subscribe({ topics: ['events'], fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ message }) => {
      if (done) return
      console.log(`record ${message.offset} ${message.value}`)
      fs.writeFileSync(file, `${BigInt(message.offset) + 1n} -1`)
      done = `${message.value}` === last
      if (done) consumer.disconnect()
    },
  })
}

main()
