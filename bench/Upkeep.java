import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringSerializer;

/** The measurement upkeep of bench, from Kafka's Java client: ADDRESS TOPIC PARTITIONS FIRST_TIMESTAMP REPEATS STRIDE. */
public class Upkeep {
    interface Operation {
        void run() throws Exception;
    }

    static String topic;
    static int partitions;

    public static void main(String[] args) throws Exception {
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        long first = Long.parseLong(args[3]), stride = Long.parseLong(args[5]), end = Long.parseLong(args[4]) * stride;
        Map<String, Object> transactional = Map.of("bootstrap.servers", args[0], "transactional.id", topic, "linger.ms", 0);
        try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", args[0]));
                var producer = new KafkaProducer<>(transactional, new StringSerializer(), new StringSerializer())) {
            for (long offset = 1; offset < end; offset += stride) {
                search(admin, first + 1000 * offset, offset);
            }
            for (long offset = 1; offset < end; offset += stride) {
                admin.alterConsumerGroupOffsets(topic, everywhere(new OffsetAndMetadata(offset))).all().get();
                time("delete a group", () -> admin.deleteConsumerGroups(List.of(topic)).all().get());
            }
            for (long offset = 1; offset < end; offset += stride) {
                var retention = new AlterConfigOp(new ConfigEntry("retention.ms", String.valueOf(86_400_000 + offset)), AlterConfigOp.OpType.SET);
                var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
                time("change a config", () -> admin.incrementalAlterConfigs(Map.of(resource, List.of(retention))).all().get());
            }
            for (long offset = 1; offset < end; offset += stride) {
                var before = everywhere(RecordsToDelete.beforeOffset(offset));
                time("delete records", () -> admin.deleteRecords(before).all().get());
            }
            producer.initTransactions();
            for (long offset = 1; offset < end; offset += stride) {
                time("aborted transaction", () -> abort(producer));
            }
            time("add partitions", () -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2 * partitions))).all().get());
        }
    }

    static void search(Admin admin, long timestamp, long offset) throws Exception {
        time("search by time", () -> {
            long found = admin.listOffsets(everywhere(OffsetSpec.forTimestamp(timestamp))).all().get().get(new TopicPartition(topic, 0)).offset();
            if (found != offset) {
                throw new IllegalStateException("found offset " + found + " instead of " + offset);
            }
        });
    }

    static void abort(KafkaProducer<String, String> producer) {
        producer.beginTransaction();
        for (int partition = 0; partition < partitions; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, null, "x"));
        }
        producer.flush();
        producer.abortTransaction();
    }

    static <V> Map<TopicPartition, V> everywhere(V value) {
        var all = new HashMap<TopicPartition, V>();
        for (int partition = 0; partition < partitions; partition++) {
            all.put(new TopicPartition(topic, partition), value);
        }
        return all;
    }

    static void time(String name, Operation operation) throws Exception {
        long began = System.nanoTime();
        operation.run();
        System.out.println("Java: " + name + "\t" + (System.nanoTime() - began) / 1e6);
    }
}
