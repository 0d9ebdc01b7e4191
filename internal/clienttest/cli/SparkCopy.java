import org.apache.spark.sql.SparkSession;

/** Copies the topic events to copies with Structured Streaming. The arguments are the broker and the checkpoint. */
public class SparkCopy {
    public static void main(String[] args) throws Exception {
        var spark = SparkSession.builder()
            .master("local[2]")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.ui.enabled", false)
            .getOrCreate();
        spark.sparkContext().setLogLevel("WARN");
        var query = spark.readStream().format("kafka")
            .option("kafka.bootstrap.servers", args[0])
            .option("subscribe", "events")
            .option("startingOffsets", "earliest")
            .load()
            .select("value")
            .writeStream().format("kafka")
            .option("kafka.bootstrap.servers", args[0])
            .option("topic", "copies")
            .option("checkpointLocation", args[1])
            .start();

        // At the end of the standard input, stop between two batches, so that the next run repeats none.
        System.in.readAllBytes();
        query.processAllAvailable();
        query.stop();
        spark.stop();
    }
}
