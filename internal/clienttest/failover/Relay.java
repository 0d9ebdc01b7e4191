import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces 0, 1, 2... to a topic, and prints what a group consumer reads. Arguments: topic key=value... */
public class Relay {
    public static void main(String[] args) {
        var config = new Properties();
        config.put("acks", "all");
        config.put("enable.idempotence", "true");
        config.put("group.id", args[0]);
        config.put("auto.offset.reset", "earliest");
        for (int i = 1; i < args.length; i++) {
            var pair = args[i].split("=", 2);
            config.put(pair[0], pair[1]);
        }
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(args[0]));
        for (int n = 0; ; n++) {
            producer.send(new ProducerRecord<>(args[0], Integer.toString(n)));
            for (var record : consumer.poll(Duration.ofMillis(20))) {
                System.out.println(record.value());
            }
            java.util.concurrent.locks.LockSupport.parkNanos(20_000_000);
        }
    }
}
