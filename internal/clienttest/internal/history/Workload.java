import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java clients of the workload. script.go defines the argument, the input and the output. They retry without limit. */
public class Workload {
    static final int FOREVER = 3_600_000, TRANSACTION_TIMEOUT = 30_000, COPY_TIMEOUT = 60_000;
    static final int MAX_IN_FLIGHT = 60, TRANSACTION_SIZE = 10, ABORT_EVERY = 4;
    static final int UNDECIDED = 0, COMMITTED = 1, ABORTED = 2;
    static final ObjectMapper JSON = new ObjectMapper();
    static final Object TICK = new Object();
    static JsonNode config;
    static volatile long now;
    static volatile boolean stopped;

    interface Client {
        void run() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        config = JSON.readTree(args[0]);
        var senders = new ArrayList<Thread>();
        for (var identity : config.get("Producers")) {
            var sender = new Sender(identity);
            senders.add(start(senders.isEmpty() ? sender::runIdempotent : sender::runTransactional));
        }
        for (var identity : config.get("Copiers")) {
            start(new Copier(identity));
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        while (!stopped) {
            var line = input.readLine();
            if ("start".equals(line)) {
                emit("Started", true);
                continue;
            }
            synchronized (TICK) {
                stopped = line == null;
                now = stopped ? now : Long.parseLong(line);
                TICK.notifyAll();
            }
        }
        for (var sender : senders) {
            sender.join();
        }
        synchronized (Workload.class) {
            Runtime.getRuntime().halt(0); // the copiers end as in a crash
        }
    }

    static Thread start(Client client) {
        var thread = new Thread(() -> {
            try {
                client.run();
            } catch (Throwable e) {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        });
        thread.start();
        return thread;
    }

    /** Waits for the clock, and returns whether the client should go on. */
    static boolean rest() throws InterruptedException {
        synchronized (TICK) {
            if (!stopped) {
                TICK.wait();
            }
            return !stopped;
        }
    }

    static synchronized void emit(String event, Object value) {
        System.out.println(JSON.valueToTree(Map.of(event, value)));
    }

    /** Reports the failures of a producer, or of one transaction if it has a timeout. */
    static class Attempt {
        final String client;
        final long start = now, began = System.nanoTime(), timeout;
        String step;

        Attempt(String client, String step, long timeoutMs) {
            this.client = client;
            this.step = step;
            timeout = timeoutMs * 1_000_000;
        }

        void succeed() {
            emit("Progress", Map.of("Client", client, "Start", start));
        }

        void fail(Throwable e) {
            while (e.getCause() != null) {
                e = e.getCause();
            }
            // Java has one exception for all errors of the membership check.
            var error = e instanceof CommitFailedException ? Errors.ILLEGAL_GENERATION : e instanceof ApiException ? Errors.forException(e) : Errors.NONE;
            if (!stopped) {
                emit("Failure", Map.of("Client", client, "Step", step, "Code", error.code(), "Detail", e.toString(),
                        "Age", timeout > 0 ? System.nanoTime() - began : 0, "Timeout", timeout));
            }
        }
    }

    static Map<String, Object> settings(String client) {
        return new HashMap<>(Map.of("bootstrap.servers", config.get("Brokers").asText(), "client.id", client.replace(' ', '-'),
                "request.timeout.ms", 4000, "reconnect.backoff.max.ms", 200, "retry.backoff.max.ms", 200, "metadata.max.age.ms", 1000,
                "socket.connection.setup.timeout.ms", 2000, "socket.connection.setup.timeout.max.ms", 2000, "enable.metrics.push", false));
    }

    static KafkaProducer<String, String> newProducer(String client, Map<String, Object> more) {
        var settings = settings(client);
        settings.putAll(Map.of("linger.ms", 0, "delivery.timeout.ms", FOREVER, "max.block.ms", FOREVER));
        settings.putAll(more);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    interface Transaction {
        /** Returns whether the producer is still usable. */
        boolean run(KafkaProducer<String, String> producer) throws Exception;
    }

    /** Replaces the producer after a failure. The new one ends the transaction of the old one. */
    static void transact(String client, String id, int timeout, Transaction transaction) throws Exception {
        while (rest()) {
            var producer = newProducer(client, Map.of("transactional.id", id, "transaction.timeout.ms", timeout));
            var usable = true;
            try {
                producer.initTransactions();
            } catch (RuntimeException e) {
                new Attempt(client, "initialize", 0).fail(e);
                usable = false;
            }
            while (usable && rest()) {
                usable = transaction.run(producer);
            }
            producer.close(Duration.ofMillis(1));
        }
    }

    /** Sends numbered records to each partition in turn. */
    static class Sender {
        final String name;
        final int id;
        int sequence, transactions;

        Sender(JsonNode identity) {
            name = identity.get("Name").asText();
            id = identity.get("ID").asInt();
        }

        Future<RecordMetadata> send(KafkaProducer<String, String> producer, Callback done) {
            int n = sequence++, partition = n % config.get("KeyPrefixes").size();
            String value = id + "/" + n, key = config.get("KeyPrefixes").get(partition).asText() + value + ";";
            return producer.send(new ProducerRecord<>(config.get("Topic").asText(), partition, key, value), (stored, e) -> {
                emit("Send", Map.of("Producer", id, "Sequence", n, "Partition", partition, "Offset", e == null ? stored.offset() : -1, "Acknowledged", e == null));
                done.onCompletion(stored, e);
            });
        }

        void runIdempotent() throws Exception {
            var producer = newProducer(name, Map.of());
            var window = new Semaphore(MAX_IN_FLIGHT);
            while (rest()) {
                var attempt = new Attempt(name, "produce", 0);
                for (int i = 0; i < config.get("KeyPrefixes").size() && window.tryAcquire(); i++) {
                    send(producer, (stored, e) -> {
                        window.release();
                        if (e == null) {
                            attempt.succeed();
                        } else {
                            attempt.fail(e);
                        }
                    });
                }
            }
            producer.close(Duration.ofSeconds(5)); // reports what remains
        }

        void runTransactional() throws Exception {
            transact(name, config.get("Topic").asText() + "-" + id, TRANSACTION_TIMEOUT, this::transaction);
        }

        boolean transaction(KafkaProducer<String, String> producer) {
            var attempt = new Attempt(name, "produce", TRANSACTION_TIMEOUT);
            var values = new ArrayList<Map<String, Integer>>();
            var outcome = ABORTED;
            try {
                producer.beginTransaction();
                var sends = new ArrayList<Future<RecordMetadata>>();
                while (values.size() < TRANSACTION_SIZE) {
                    values.add(Map.of("Producer", id, "Sequence", sequence));
                    sends.add(send(producer, (stored, e) -> {}));
                }
                for (var send : sends) {
                    send.get();
                }
                attempt.step = "end";
                if (++transactions % ABORT_EVERY == 0) {
                    producer.abortTransaction();
                    return true;
                }
                outcome = UNDECIDED;
                producer.commitTransaction();
                outcome = COMMITTED;
                attempt.succeed();
                return true;
            } catch (Exception e) {
                attempt.fail(e);
                return false;
            } finally {
                emit("Transaction", Map.of("Values", values, "Outcome", outcome));
            }
        }
    }

    /** An exactly-once copier. If its offsets are refused, it aborts, rewinds and keeps its producer. */
    static class Copier implements Client, ConsumerRebalanceListener {
        final String name, group;
        final KafkaConsumer<String, String> consumer;

        Copier(JsonNode identity) {
            name = identity.get("Name").asText();
            group = identity.get("Group").asText();
            var protocol = identity.get("Protocol").asText();
            var settings = settings(name);
            settings.putAll(Map.of("group.id", group, "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", false,
                    "isolation.level", "read_committed", "fetch.max.wait.ms", 200, "max.poll.records", 2000, "default.api.timeout.ms", FOREVER));
            if (protocol.equals("classic")) {
                settings.putAll(Map.of("session.timeout.ms", 6000, "heartbeat.interval.ms", 200, "max.poll.interval.ms", 10000));
            }
            consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        }

        // With a listener, the consumer changes its partitions only during a poll.
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

        public void run() throws Exception {
            consumer.subscribe(List.of(config.get("Topic").asText()), this);
            transact(name, name, COPY_TIMEOUT, this::copy);
        }

        /** Is set while the consumer is ahead of what the copier has committed. */
        boolean ahead;

        boolean copy(KafkaProducer<String, String> producer) {
            if (ahead) {
                rewind();
            }
            var records = consumer.poll(Duration.ofMillis(50));
            var identity = consumer.groupMetadata();
            ahead = !records.isEmpty();
            if (!ahead) {
                return true;
            }
            var attempt = new Attempt(name, "produce", COPY_TIMEOUT);
            try {
                producer.beginTransaction();
                records.forEach(r -> producer.send(new ProducerRecord<>(group, r.partition(), null, r.value())));
                attempt.step = "send offsets";
                try {
                    producer.sendOffsetsToTransaction(records.nextOffsets(), identity);
                } catch (CommitFailedException e) {
                    attempt.fail(e);
                    attempt.step = "end";
                    producer.abortTransaction();
                    return true;
                }
                attempt.step = "end";
                producer.commitTransaction();
            } catch (RuntimeException e) {
                attempt.fail(e);
                return false;
            }
            ahead = false;
            attempt.succeed();
            return true;
        }

        void rewind() {
            var committed = consumer.committed(consumer.assignment());
            for (var partition : consumer.assignment()) {
                consumer.seek(partition, committed.get(partition) == null ? 0 : committed.get(partition).offset());
            }
        }
    }
}
