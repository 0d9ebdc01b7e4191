import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import org.apache.avro.Schema;
import org.apache.avro.SchemaNormalization;

/** Reads a JSON array of schemas. For each, it writes Avro's text and canonical form, or null if Avro refuses it. */
public class Reprint {
    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        List<List<String>> printed = new ArrayList<>();
        for (String text : json.readValue(System.in, String[].class)) {
            try {
                Schema schema = new Schema.Parser().parse(text);
                printed.add(List.of(schema.toString(), SchemaNormalization.toParsingForm(schema)));
            } catch (RuntimeException e) {
                printed.add(null);
            }
        }
        json.writeValue(System.out, printed);
    }
}
