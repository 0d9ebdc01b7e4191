// A worker for the queue of docs/tasks/job-queue.md. Run it with: java -cp 'libs/*' Worker.java
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Worker {
    static volatile boolean stopping;

    // Replace this with your own work. Here, a job is a number of milliseconds to sleep.
    static void run(String job) throws Exception {
        Thread.sleep(Long.parseLong(job));
        System.out.println("finished " + job);
    }

    public static void main(String[] args) {
        var config = new Properties();
        config.put("bootstrap.servers", "127.0.0.1:9092");
        config.put("group.id", "workers");
        config.put("share.acknowledgement.mode", "explicit");
        // Take one job at a time, so that no lock expires while its job waits.
        config.put("share.acquire.mode", "record_limit");
        config.put("max.poll.records", "1");
        // Stay in the group, and stay connected, for as long as the longest lock.
        config.put("max.poll.interval.ms", "3600000");
        config.put("connections.max.idle.ms", "3600000");

        // On Ctrl-C or SIGTERM, finish the current job and close the consumer.
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            closed.join();
        }));

        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (!stopping) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    consumer.acknowledge(job, attempt(job.value()));
                    for (var result : consumer.commitSync().values()) {
                        result.ifPresent(error -> System.err.println("a job may run again: " + error));
                    }
                }
            }
        } finally {
            closed.complete(null);
        }
    }

    static AcknowledgeType attempt(String job) {
        try {
            run(job);
            return AcknowledgeType.ACCEPT;
        } catch (Exception error) {
            System.err.println("a job has failed: " + error);
            return AcknowledgeType.RELEASE;
        }
    }
}
