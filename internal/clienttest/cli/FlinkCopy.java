import java.nio.file.Path;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic events to copies, exactly once. The arguments are the broker, the naming strategy of the transactional
 * IDs, the checkpoint interval, and optionally a savepoint to restore. At the end of the standard input, the job stops
 * with a savepoint in the folder savepoints.
 */
public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        var config = Configuration.fromMap(Map.of(
            "parallelism.default", "2",
            "execution.checkpointing.interval", args[2],
            "execution.checkpointing.min-pause", args[2], // or else the first checkpoint comes at a random time
            "rest.bind-address", "127.0.0.1",
            "jobmanager.bind-host", "127.0.0.1",
            "taskmanager.bind-host", "127.0.0.1"));
        if (args.length > 3) {
            config.setString("execution.state-recovery.path", args[3]);
        }
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics("events")
            .setGroupId("flink")
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                .setTopic("copies")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[1]))
            .setProperty("transaction.timeout.ms", "900000") // Flink's default of an hour exceeds the broker's limit
            .build();
        var env = StreamExecutionEnvironment.createLocalEnvironment(config);
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "events").uid("source").sinkTo(sink).uid("sink");
        var job = env.executeAsync();

        System.in.readAllBytes();
        job.stopWithSavepoint(false, Path.of("savepoints").toUri().toString(), SavepointFormatType.CANONICAL).get();
        System.exit(0);
    }
}
