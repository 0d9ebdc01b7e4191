//go:build kubernetes

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// The test begins with the chart of the latest release. The certificate has only the names that a chart advertises
// without scaleOut.stableNames.
func TestUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	image := setting(t, "RELEASE_IMAGE")
	const (
		tls      = " -f deploy/production/secure-values.yaml"
		embedded = " -f released/production/volume-values.yaml --set embedded.storageClassName=$class,embedded.size=$size,embedded.createStore=true"
		standby  = " --set iggy.address=$iggy,iggy.tokenSecret=iggy,secrets={kafka-tls,kafka-users},config.iggy.tls.enabled=true,config.iggy.tls.ca_file=/run/secrets/kafka-tls/ca.crt"
		scaleOut = standby + ",scaleOut.enabled=true,scaleOut.secret=gateways"
	)
	for name, mode := range map[string]struct {
		values, connection string
		pods               int
	}{
		"embedded":            {tls + embedded, secured + asAdmin, 1},
		"standby":             {tls + standby, secured + asAdmin, 2},
		"scale-out":           {tls + scaleOut, secured + asAdmin, 2},
		"plaintext scale-out": {scaleOut, " -b kafka-0.kafka.$domain:9092", 2},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOperator(t)
			o.run("cp -R '" + releasetest.Source(t, releasetest.Latest, "deploy") + "/deploy' released")
			o.lowerRequests("released")
			o.run("rm kafka/tls.crt; deploy/production/credentials.sh --names kafka {,kafka-0.,kafka-1.}kafka.$domain")
			o.follow("secret kafka-tls")
			if name != "embedded" {
				o.startIggy()
				o.run("secret iggy --from-file=token=iggy.token; secret gateways --from-file=secret=gateways.secret")
			}
			o.restrict()
			o.run("set +B; helm install kafka released/helm/kafka-gateway --wait --wait-for-jobs --set image=" + image + mode.values)
			if name == "embedded" {
				o.run("helm upgrade kafka released/helm/kafka-gateway --wait --reuse-values --set embedded.createStore=false")
			}
			o.startClient()
			o.run(client + "topics create orders" + mode.connection)
			serves := func(image string) {
				o.awaitPods(mode.pods)
				require.Equal(t, image, o.run("kubectl get deployments,statefulsets -o jsonpath={..image}"))
				o.await("echo hello | " + client + "produce orders" + mode.connection)
			}
			o.rehearse(mode.connection, func() {
				o.follow(upgrade)
				serves(setting(t, "IMAGE"))
				o.follow(rollback)
				serves(image)
			})
		})
	}
}
