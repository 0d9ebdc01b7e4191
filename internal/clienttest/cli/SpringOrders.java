import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.support.KafkaHeaders;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/**
 * Two Spring Boot services in one process. They need separate contexts, because Spring does not
 * combine retry topics with a listener's transactions.
 */
public class SpringOrders {
    public static void main(String[] args) {
        var broker = "--spring.kafka.bootstrap-servers=" + args[0];
        var earliest = "--spring.kafka.consumer.auto-offset-reset=earliest";
        var committed = "--spring.kafka.consumer.isolation-level=read_committed";
        SpringApplication.run(Billing.class, broker, earliest, committed, "--spring.kafka.producer.transaction-id-prefix=billing-");
        SpringApplication.run(Mailing.class, broker, earliest, committed);
    }

    /** Copies orders to invoices exactly once, with more pooled producers than a record has attempts. */
    @EnableAutoConfiguration
    public static class Billing {
        private final KafkaTemplate<String, String> template;
        private final CountDownLatch allListeners = new CountDownLatch(12);

        public Billing(KafkaTemplate<String, String> template) {
            this.template = template;
        }

        @Bean
        static KafkaAdmin.NewTopics topics() {
            return new KafkaAdmin.NewTopics(
                TopicBuilder.name("orders").partitions(12).build(),
                TopicBuilder.name("invoices").partitions(1).build(),
                TopicBuilder.name("mails").partitions(1).build());
        }

        @KafkaListener(id = "billing", topics = "orders", concurrency = "12")
        void bill(String order) throws InterruptedException {
            // The pool grows only while transactions overlap.
            allListeners.countDown();
            allListeners.await(10, TimeUnit.SECONDS);
            template.send("invoices", order);
        }
    }

    /** Copies invoices to mails at least once. Those that end in 7 need a retry, and those in 13 always fail. */
    @EnableAutoConfiguration
    public static class Mailing {
        private final KafkaTemplate<String, String> template;

        public Mailing(KafkaTemplate<String, String> template) {
            this.template = template;
        }

        @Bean
        static TaskScheduler retryScheduler() {
            return new ThreadPoolTaskScheduler();
        }

        @RetryableTopic
        @KafkaListener(id = "mailing", topics = "invoices")
        void mail(String invoice, @Header(KafkaHeaders.RECEIVED_TOPIC) String topic) {
            if (invoice.endsWith("13") || invoice.endsWith("7") && topic.equals("invoices")) {
                throw new IllegalStateException("cannot mail " + invoice);
            }
            template.send("mails", invoice).join();
        }
    }
}
