package schemas

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

func TestANumberIsNoSchemaID(t *testing.T) {
	t.Parallel()
	long := framed(1, 0x81, 0x81, 0x01) // 25264385
	for subject, decodes := range map[string]bool{
		"orders-key": true, "shop.R": true, "orders-shop.R": true,
		"customers-key": false, "orders-value": false, "customers-shop.R": false,
	} {
		server := srfake.New()
		t.Cleanup(server.Close)
		server.SeedSchema(subject, 1, 1, sr.Schema{Schema: `{"type":"record","name":"shop.R","fields":[{"name":"id","type":"int"}]}`})
		r := open(t, Settings{URL: server.URL()})
		decodeIn := func(topic, origin string, data []byte) bool {
			headers := map[string][]byte{"__dlq.errors.topic": []byte(origin)}
			decoded, err := r.TopicDecoder(r.Decode).Decode(t.Context(), topic, Key, data, func(name string) []byte { return headers[name] })
			require.NoError(t, err, subject)
			return decoded != nil
		}
		decode := func(data []byte) bool { return decodeIn("orders", "", data) }
		require.Equal(t, decodes, decodeIn("dlq.orders", "orders", long), "a dead letter is read like its original: %s", subject)
		require.Equal(t, decodes, decode(long), subject)
		require.False(t, decode(framed(101327, 1, 2, 3)), "a time in milliseconds")
		require.True(t, decode(framed(1, 2)), "no number has six bytes")
	}
}
