// Produces 0, 1, 2... with KafkaJS. Arguments: topic bootstrap.servers=ADDRESS [retries=COUNT]
const { setTimeout } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const [topic, ...settings] = process.argv.slice(2);
const config = Object.fromEntries(settings.map((setting) => setting.split("=")));

async function main() {
  const retry = config.retries ? { retries: Number(config.retries) } : {};
  const producer = new Kafka({ brokers: [config["bootstrap.servers"]], retry, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  for (let n = 0; ; n++) {
    await producer.send({ topic, messages: [{ value: String(n) }] });
    await setTimeout(500);
  }
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
