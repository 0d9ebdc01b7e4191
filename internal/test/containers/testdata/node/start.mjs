// Starts an image with Testcontainers' module, prints its address, and stops it after a line of input.
import { once } from "node:events";
import { KafkaContainer } from "@testcontainers/kafka";
import { Wait } from "testcontainers";

for (const described of [new KafkaContainer(process.argv[2]), new KafkaContainer(process.argv[3]).withKraft()]) {
  const container = await described.withWaitStrategy(Wait.forHealthCheck()).start();
  console.log(`bootstrap ${container.getHost()}:${container.getMappedPort(9093)}`);
  await once(process.stdin, "data");
  await container.stop();
}
process.exit(0);
