import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces 0, 1, 2... to TOPIC-input, and copies that to TOPIC in transactions. Arguments: topic key=value... */
public class Pipeline {
    public static void main(String[] args) {
        try {
            run(args);
        } catch (Exception e) {
            fail(e);
        }
    }

    static void run(String[] args) throws InterruptedException {
        String output = args[0], input = output + "-input";
        var config = new Properties();
        for (int i = 1; i < args.length; i++) {
            var pair = args[i].split("=", 2);
            config.put(pair[0], pair[1]);
        }
        var source = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("transactional.id", output);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("group.id", output);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", "false");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(input));
        producer.initTransactions();
        for (int n = 0; ; n++) {
            source.send(new ProducerRecord<>(input, Integer.toString(n)), (metadata, e) -> fail(e));
            var records = consumer.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            records.forEach(r -> producer.send(new ProducerRecord<>(output, r.value())));
            producer.flush();
            Thread.sleep(500);
            source.send(new ProducerRecord<>(input, Integer.toString(++n)), (metadata, e) -> fail(e));
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        }
    }

    static void fail(Throwable e) {
        if (e != null) {
            System.err.println(e);
            Runtime.getRuntime().halt(1);
        }
    }
}
