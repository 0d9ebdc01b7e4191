import static org.junit.jupiter.api.Assertions.*;

import java.net.URI;
import java.net.http.*;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.*;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class FailuresTest {
    static final Duration MINUTE = Duration.ofMinutes(1), MOMENT = Duration.ofMillis(100);
    @TempDir Path directory;
    Process gateway;
    String kafka = "127.0.0.1:0", admin;

    @BeforeEach
    void start() throws Exception {
        gateway = new ProcessBuilder("kafka-gateway", "--dev", "--faults", "--exit-with-stdin", "--storage.dir=" + directory,
                "--listen=" + kafka, "--admin.listen=127.0.0.1:0", "--registry.listen=127.0.0.1:0")
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        kafka = gateway.inputReader().readLine().replaceAll(".* ", "");
        admin = field(gateway.inputReader().readLine(), "admin");
    }

    @AfterEach
    void stop() throws Exception {
        gateway.getOutputStream().close();
        gateway.waitFor();
    }

    static String field(String json, String name) {
        return json.replaceAll("(?s).*\"" + name + "\":\"?([^\",}]*).*", "$1");
    }

    String faults(String method, String path, String body) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(admin + "/debug/faults" + path)).method(method, HttpRequest.BodyPublishers.ofString(body));
        var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        assertTrue(response.statusCode() < 300, response.body());
        return response.body();
    }

    /** Adds a rule that is written with single quotes, and returns its ID. */
    String add(String rule) throws Exception {
        return field(faults("POST", "", rule.replace('\'', '"')), "id");
    }

    int fired(String rule) throws Exception {
        return Integer.parseInt(field(faults("GET", "/" + rule, ""), "fired"));
    }

    Producer<String, String> producer(String key, String value) {
        return new KafkaProducer<>(Map.of("bootstrap.servers", kafka, key, value), new StringSerializer(), new StringSerializer());
    }

    /** Sends a record, and returns its offset. */
    static long send(Producer<String, String> producer) throws Exception {
        return producer.send(new ProducerRecord<>("orders", "a")).get().offset();
    }

    /** Returns a consumer of a topic with one record. */
    Consumer<String, String> consumer() throws Exception {
        try (var producer = producer("acks", "all")) {
            send(producer);
        }
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", kafka, "group.id", "billing", "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "heartbeat.interval.ms", 100), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("orders"));
        return consumer;
    }

    @Test
    void retriedSend() throws Exception {
        var rule = add("{'api': 'Produce', 'topic': 'orders', 'error': 'NOT_ENOUGH_REPLICAS', 'times': 2}");
        try (var producer = producer("enable.idempotence", "true")) {
            assertEquals(0, send(producer));
        }
        assertEquals(2, fired(rule));
    }

    @Test
    void lostResponse() throws Exception {
        add("{'api': 'Produce', 'close': true, 'after': true, 'times': 1}");
        try (var producer = producer("enable.idempotence", "false")) {
            assertEquals(1, send(producer));
        }
    }

    @Test
    void slowFetch() throws Exception {
        var rule = add("{'api': 'Fetch', 'topic': 'orders', 'delay': '1h'}");
        try (var consumer = consumer()) {
            while (fired(rule) == 0) assertEquals(0, consumer.poll(MOMENT).count());
            faults("DELETE", "", "");
            assertEquals(1, consumer.poll(MINUTE).count());
        }
    }

    @Test
    void failedCommit() throws Exception {
        add("{'api': 'OffsetCommit', 'group': 'billing', 'error': 'ILLEGAL_GENERATION', 'times': 1}");
        try (var consumer = consumer()) {
            consumer.poll(MINUTE);
            assertThrows(CommitFailedException.class, consumer::commitSync);
            assertEquals(1, consumer.poll(MINUTE.dividedBy(2)).count()); // it rejoins, and gets the record again
        }
    }

    @Test
    void forcedRebalance() throws Exception {
        try (var consumer = consumer()) {
            consumer.poll(MINUTE);
            int before = consumer.groupMetadata().generationId();
            add("{'api': 'Heartbeat', 'group': 'billing', 'error': 'REBALANCE_IN_PROGRESS', 'times': 1}");
            while (consumer.groupMetadata().generationId() <= before) consumer.poll(MOMENT);
            consumer.seekToBeginning(List.of());
            assertEquals(1, consumer.poll(MINUTE).count());
        }
    }

    void transact() throws Exception {
        try (var producer = producer("transactional.id", "payments")) {
            producer.initTransactions();
            producer.beginTransaction();
            send(producer);
            producer.commitTransaction();
        }
    }

    @Test
    void fencedProducer() throws Exception {
        add("{'api': 'EndTxn', 'error': 'PRODUCER_FENCED', 'times': 1}");
        assertThrows(ProducerFencedException.class, this::transact);
        transact(); // only a new producer can continue
    }

    @Test
    void restart() throws Exception {
        try (var producer = producer("enable.idempotence", "true")) {
            assertEquals(0, send(producer));
            stop();
            start();
            assertEquals(1, send(producer));
        }
    }
}
