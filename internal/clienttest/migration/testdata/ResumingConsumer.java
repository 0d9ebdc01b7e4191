import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;

/** A consumer that keeps its offset and leader epoch in a file; see ../consumers_test.go. */
public class ResumingConsumer {
    public static void main(String[] args) throws Exception {
        Path file = Path.of(args[1]);
        String deserializer = "org.apache.kafka.common.serialization.StringDeserializer";
        try (var consumer = new KafkaConsumer<String, String>(Map.<String, Object>of("bootstrap.servers", args[0],
                "isolation.level", "read_committed", "auto.offset.reset", "none", "max.partition.fetch.bytes", 500,
                "key.deserializer", deserializer, "value.deserializer", deserializer))) {
            var partition = new TopicPartition("events", 0);
            consumer.assign(List.of(partition));
            String[] stored = Files.readString(file).split(" ");
            int epoch = Integer.parseInt(stored[1]);
            consumer.seek(partition, new OffsetAndMetadata(Long.parseLong(stored[0]), epoch < 0 ? Optional.empty() : Optional.of(epoch), ""));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println("record " + record.offset() + " " + record.value());
                    Files.writeString(file, (record.offset() + 1) + " " + record.leaderEpoch().orElse(-1));
                    if (record.value().equals(args[2])) {
                        return;
                    }
                }
                System.out.println("position " + consumer.position(partition));
            }
        } catch (LogTruncationException e) {
            System.out.println("truncated");
        }
    }
}
