/** Formats the log directory of a Kafka broker and runs the broker, in one JVM. The argument is its properties file. */
public class Broker {
    public static void main(String[] args) {
        int code = kafka.tools.StorageTool.execute(new String[] {"format", "-t", "bWlycm9ybWlycm9ybWlycg", "-c", args[0]}, System.out);
        if (code != 0) {
            System.exit(code);
        }
        kafka.Kafka.main(args);
    }
}
