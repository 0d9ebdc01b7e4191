import java.util.function.Supplier;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.*;
import org.testcontainers.utility.DockerImageName;

/** Starts an image with each of Testcontainers' classes, prints its address, and stops it after a line of input. */
public class Start {
    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse(args[0]);
        var apache = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"));
        serve(apache, apache::getBootstrapServers);
        var confluent = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
        serve(confluent, confluent::getBootstrapServers);
        var deprecated = new org.testcontainers.containers.KafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
        serve(deprecated, deprecated::getBootstrapServers);
        var kraftImage = DockerImageName.parse(args[1]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        var kraft = new org.testcontainers.containers.KafkaContainer(kraftImage).withKraft();
        serve(kraft, kraft::getBootstrapServers);

        // The manual's fixture, which runs the production image.
        System.out.println("bootstrap " + ContainerTest.bootstrap);
        System.in.read();
    }

    static void serve(GenericContainer<?> container, Supplier<String> address) throws Exception {
        try (container) {
            container.start();
            System.out.println("bootstrap " + address.get().replace("PLAINTEXT://", ""));
            System.in.read();
        }
    }
}
