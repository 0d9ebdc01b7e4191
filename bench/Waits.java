import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The measurement waits of bench, from Kafka's Java client: ADDRESS NARROW WIDE PARTITIONS REPEATS. */
public class Waits {
    interface Operation {
        void run() throws Exception;
    }

    static String address;

    public static void main(String[] args) throws Exception {
        address = args[0];
        String narrow = args[1], wide = args[2];
        int partitions = Integer.parseInt(args[3]), repeats = Integer.parseInt(args[4]);
        try (var producer = producer(Map.of())) {
            for (int i = 0; i < repeats; i++) {
                time("one record", () -> send(producer, narrow, 1));
            }
            producer.partitionsFor(wide);
            time("first write", () -> send(producer, wide, partitions));
            groups(narrow, repeats);
            shareJobs(producer, narrow, repeats);
        }
    }

    static void groups(String topic, int repeats) throws Exception {
        var config = config(Map.of("group.id", topic, "enable.auto.commit", false, "group.protocol", "classic", "fetch.max.wait.ms", 1));
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
                var producer = producer(Map.of("transactional.id", topic))) {
            consumer.subscribe(List.of(topic));
            awaitGeneration(consumer, 1);
            consumer.pause(consumer.assignment());
            producer.initTransactions();
            for (int i = 0; i < repeats; i++) {
                var offsets = Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(i));
                time("offset commit", () -> consumer.commitSync(offsets));
                time("transaction with offsets", () -> {
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(topic, "x"));
                    producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                    producer.commitTransaction();
                });
            }
            for (int i = 0; i < repeats; i++) {
                int next = consumer.groupMetadata().generationId() + 1;
                time("rebalance", () -> {
                    consumer.enforceRebalance();
                    awaitGeneration(consumer, next);
                });
            }
        }
    }

    static void awaitGeneration(KafkaConsumer<String, String> consumer, int generation) {
        while (consumer.groupMetadata().generationId() < generation) {
            consumer.poll(Duration.ZERO);
            Thread.yield();
        }
    }

    static void shareJobs(KafkaProducer<String, String> producer, String topic, int repeats) throws Exception {
        try (var worker = new KafkaShareConsumer<>(config(Map.of("group.id", topic + "-share")), new StringDeserializer(), new StringDeserializer())) {
            worker.subscribe(List.of(topic));
            for (int done = 0; done < repeats; ) {
                send(producer, topic, 1);
                // A new share group begins at the end of the topic, so it may miss the first jobs.
                if (!worker.poll(Duration.ofSeconds(1)).isEmpty()) {
                    time("share job", () -> worker.commitSync().values().forEach(error -> error.ifPresent(e -> { throw e; })));
                    done++;
                }
            }
        }
    }

    /** Writes a record to each of a topic's first partitions, and waits for them. */
    static void send(KafkaProducer<String, String> producer, String topic, int partitions) throws Exception {
        var sent = new ArrayList<Future<RecordMetadata>>();
        for (int partition = 0; partition < partitions; partition++) {
            sent.add(producer.send(new ProducerRecord<>(topic, partition, null, "x")));
        }
        for (var record : sent) {
            record.get();
        }
    }

    static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        var config = config(settings);
        config.put("linger.ms", 0);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static Map<String, Object> config(Map<String, Object> settings) {
        var config = new HashMap<>(settings);
        config.put("bootstrap.servers", address);
        return config;
    }

    static void time(String name, Operation operation) throws Exception {
        long began = System.nanoTime();
        operation.run();
        System.out.println("Java: " + name + "\t" + (System.nanoTime() - began) / 1e6);
    }
}
