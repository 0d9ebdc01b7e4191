import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes to each partition at an interval, and prints the partition of each acknowledgement: TOPIC PARTITIONS MILLISECONDS NAME=VALUE... */
public class Pauses {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        for (int i = 3; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            config.put(setting[0], setting[1]);
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            while (true) {
                for (int partition = 0; partition < Integer.parseInt(args[1]); partition++) {
                    producer.send(new ProducerRecord<>(args[0], partition, null, "x"), (stored, failure) -> {
                        if (failure == null) {
                            System.out.println(stored.partition());
                        }
                    });
                }
                Thread.sleep(Long.parseLong(args[2]));
            }
        }
    }
}
