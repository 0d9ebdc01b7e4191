import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Prints the names of the topic or group configs that a broker accepts, including those that it never lists. */
public class ConfigNames {
    public static void main(String[] args) {
        var names = args[0].equals("topic") ? LogConfig.configNames() : GroupConfig.configNames();
        names.forEach(System.out::println);
    }
}
