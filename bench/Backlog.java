import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The measurement backlog of bench, from Kafka's Java client with its default settings: ADDRESS TOPIC RECORDS ISOLATION. */
public class Backlog {
    /** The first readings warm the JVM up, and are not reported. */
    static final int WARM_UP = 3, REPORTED = 3;

    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "isolation.level", args[3], "auto.offset.reset", "earliest");
        for (int i = 0; i < WARM_UP + REPORTED; i++) {
            double ms = read(config, args[1], Long.parseLong(args[2]));
            if (i >= WARM_UP) {
                System.out.println("Java\t" + ms);
            }
        }
    }

    static double read(Map<String, Object> config, String topic, long records) {
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
            consumer.assignment().forEach(partition -> consumer.seek(partition, 0));
            long began = System.nanoTime(), read = 0;
            while (read < records && System.nanoTime() - began < Duration.ofMinutes(3).toNanos()) {
                read += consumer.poll(Duration.ofSeconds(1)).count();
            }
            if (read != records) {
                throw new IllegalStateException("read " + read + " records instead of " + records);
            }
            return (System.nanoTime() - began) / 1e6;
        }
    }
}
