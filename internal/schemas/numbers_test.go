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
		decode := func(data []byte) bool {
			decoded, err := r.TopicDecoder(r.Decode).Decode(t.Context(), "orders", Key, data, nil)
			require.NoError(t, err, subject)
			return decoded != nil
		}
		require.Equal(t, decodes, decode(long), subject)
		require.False(t, decode(framed(101327, 1, 2, 3)), "a time in milliseconds")
		require.True(t, decode(framed(1, 2)), "no number has six bytes")
	}
}
