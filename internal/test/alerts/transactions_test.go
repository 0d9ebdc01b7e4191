//go:build synctests

package alerts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
)

func TestTransactionalIDsExpireEarly(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		spec := embedded()
		configure := spec.Configure
		spec.Configure = func(c *app.Config) {
			configure(c)
			c.Transactions.MaxIDs = 1
		}
		d := deploy(t, s, spec)
		take := func(id string) {
			producer := d.Client(kgo.TransactionalID(id))
			defer producer.Close()
			_, _, err := producer.ProducerID(t.Context())
			require.NoError(t, err)
		}
		take("first")
		s.expectNoneSoFar(time.Minute)
		take("second")
		s.expect(time.Minute, "TransactionalIDsExpireEarly")
		s.expect(time.Hour)
	})
}
