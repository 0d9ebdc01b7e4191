//go:build clients

package debian

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/program/release"
	"github.com/iggykafka/gateway/internal/test/releasetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// property returns a property of the gateway's unit.
func (m *machine) property(name string) string {
	return m.run("sudo systemctl show --value kafka-gateway --property " + name)
}

func (m *machine) awaitState(state string) {
	m.t.Helper()
	m.await("sudo systemctl is-active kafka-gateway", state)
}

// override replaces the command of the gateway's unit.
func (m *machine) override(command string) {
	m.run(`printf '[Service]\nExecStart=\nExecStart=%s\n' '` + command + `' |
		sudo install -D -m 644 /dev/stdin /etc/systemd/system/kafka-gateway.service.d/override.conf
		sudo systemctl daemon-reload`)
}

func TestServiceAndUpgrades(t *testing.T) {
	const (
		config  = " /etc/kafka-gateway/config.yaml"
		upgrade = "sudo apt install --reinstall ./kafka-gateway_1.2.3_amd64.deb"
		repair  = "sudo sed -i '$d'" + config
	)
	s := newSite(t)
	s.buildPackage(releasetest.Source(t, releasetest.Latest), release.Latest)
	s.buildPackage(repository.Path("."), "1.2.3")
	m := s.newMachine("kafka-1")
	m.run(`sudo apt install ./kafka-gateway_` + release.Latest + `_amd64.deb
		sudo cp /usr/bin/kafka-gateway /usr/local/bin/custom
		sudo systemctl enable --now kafka-gateway
		kafka-gateway ready --wait 2m
		kafka-gateway topics create orders
		echo teapot | kafka-gateway produce orders`)

	t.Log("An upgrade with a bad configuration fails, and leaves the gateway running: first the latest release, and then this version.")
	for _, line := range []string{"lisen: typo", "admin: {certificate: /missing.crt}"} {
		before := m.property("MainPID")
		m.run("echo '" + line + "' | sudo tee -a" + config)
		require.Regexp(t, "(?s)(lisen|missing.crt).*the old one keeps running", m.fails(upgrade))
		require.Equal(t, before, m.property("MainPID"))
		m.run("kafka-gateway ready; " + repair + "; sudo dpkg --configure kafka-gateway; kafka-gateway ready")
		require.NotEqual(t, before, m.property("MainPID"))
		require.Equal(t, "teapot", m.run("kafka-gateway consume orders -o :end"))
	}

	t.Log("SIGHUP and a reload keep the process.")
	before := m.property("MainPID")
	m.run("sudo systemctl kill --kill-whom main --signal HUP kafka-gateway")
	const rereads = "sudo journalctl -u kafka-gateway | grep -c rereading"
	m.await(rereads, "3") // each upgrade has reloaded too
	m.run("sudo systemctl reload kafka-gateway")
	m.await(rereads, "4")
	require.Equal(t, before, m.property("MainPID"))

	t.Log("A restart with a bad configuration fails, and the journal has the cause as an error.")
	m.run("echo 'lisen: typo' | sudo tee -a" + config)
	m.fails("sudo systemctl restart kafka-gateway")
	m.await("sudo journalctl -p err -o cat --identifier kafka-gateway | grep -om1 lisen", "lisen")
	require.NotContains(t, m.run("sudo journalctl -u kafka-gateway -p warning -o cat"), "INFO")
	m.run(repair + "; sudo systemctl stop kafka-gateway")

	t.Log("A unit that is ordered after the gateway finds it ready.")
	m.run("sudo systemd-run -p Type=oneshot -p Wants=kafka-gateway.service -p After=kafka-gateway.service kafka-gateway ready")

	t.Log("The replica's unit survives SIGHUP.")
	m.run(`sudo systemd-run kafka-gateway --storage.backend=memory --listen=127.0.0.1:9192 --admin.listen=127.0.0.1:9744
		kafka-gateway ready --admin.listen=127.0.0.1:9744 --wait 2m
		echo 'OPTIONS=--from 127.0.0.1:9092 --to 127.0.0.1:9192' | sudo tee /etc/kafka-gateway/replica.env
		sudo systemctl start kafka-gateway-replica`)
	m.await("kafka-gateway consume orders -o :end -b 127.0.0.1:9192", "teapot")
	m.run("sudo systemctl kill --signal HUP kafka-gateway-replica")
	m.await("sudo journalctl -u kafka-gateway-replica | grep -c 'SIGHUP is ignored'", "1")
	m.run("sudo systemctl is-active kafka-gateway-replica; sudo systemctl stop kafka-gateway-replica")

	t.Log("A start waits for an unreachable Iggy without a limit, and can be stopped.")
	requireWaiting := func() {
		m.fails("sudo timeout 20 systemctl restart kafka-gateway")
		require.Equal(t, "notify", m.property("Type"))
		require.Equal(t, "start", m.property("SubState"))
		require.Equal(t, "infinity", m.property("TimeoutStartUSec"))
		m.run("sudo systemctl stop kafka-gateway")
	}
	m.run("echo '{storage: {backend: iggy}, iggy: {address: 127.0.0.1:1}}' | sudo tee" + config)
	requireWaiting()
	m.override("/usr/bin/kafka-gateway --config" + config)
	requireWaiting()

	t.Log("A custom binary that is built on the latest release starts, and survives a reload: from a drop-in, and in place of ours.")
	requireWorking := func() {
		m.run("sudo systemctl start kafka-gateway; kafka-gateway ready --wait 2m")
		before := m.property("MainPID")
		m.run("sudo systemctl reload kafka-gateway; kafka-gateway ready")
		require.Equal(t, before, m.property("MainPID"))
		m.awaitState("active")
	}
	m.run("echo 'storage: {backend: memory}' | sudo tee" + config)
	m.override("/usr/local/bin/custom --config" + config)
	requireWorking()
	m.run("sudo systemctl stop kafka-gateway; sudo systemctl revert kafka-gateway; sudo install /usr/local/bin/custom /usr/bin/kafka-gateway")
	require.Equal(t, "notify", m.property("Type"))
	requireWorking()

	t.Log("A purge keeps the data.")
	m.run("sudo apt purge --yes kafka-gateway; sudo test -d /var/lib/kafka-gateway/data/topics")
	m.awaitState("inactive")
}
