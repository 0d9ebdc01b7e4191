import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The line protocol of clienttest.TransactionScript for the Java client: group protocol, bootstrap address. */
public class Transactor {
    static String protocol, address;
    static KafkaProducer<String, String> producer;

    public static void main(String[] args) throws IOException {
        protocol = args[0];
        address = args[1];
        ObjectMapper json = new ObjectMapper();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            try {
                run(json.readTree(line));
                System.out.println("{\"ok\": null}");
            } catch (Exception e) {
                System.out.println(json.writeValueAsString(Map.of("error", e + ", caused by " + e.getCause())));
            }
        }
        System.exit(0);
    }

    static void run(JsonNode op) throws Exception {
        switch (op.get("op").asText()) {
            case "init" -> {
                Map<String, Object> config = Map.of("bootstrap.servers", address, "transactional.id", op.get("id").asText());
                producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                producer.initTransactions();
            }
            case "send" -> {
                List<String> values = new ArrayList<>();
                op.get("values").forEach(value -> values.add(value.asText()));
                send(op.get("topic").asText(), values);
            }
            case "end" -> end(op);
            case "copy" -> copy(op);
            default -> throw new IllegalArgumentException(op.toString());
        }
    }

    static void send(String topic, List<String> values) throws Exception {
        producer.beginTransaction();
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (String value : values) sent.add(producer.send(new ProducerRecord<>(topic, sent.size() % 3, null, value)));
        for (Future<RecordMetadata> result : sent) result.get();
    }

    static void end(JsonNode op) {
        if (op.get("commit").asBoolean()) producer.commitTransaction();
        else producer.abortTransaction();
    }

    static void copy(JsonNode op) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", op.get("group").asText(), "group.protocol", protocol,
            "isolation.level", "read_committed", "auto.offset.reset", "earliest", "enable.auto.commit", false);
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(op.get("source").asText()));
            List<String> values = new ArrayList<>();
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            while (values.size() < op.get("count").asInt()) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
                    values.add(record.value());
                    offsets.put(new TopicPartition(record.topic(), record.partition()),
                        new OffsetAndMetadata(record.offset() + 1, op.path("metadata").asText()));
                }
            }
            send(op.get("target").asText(), values);
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            end(op);
        }
    }
}
