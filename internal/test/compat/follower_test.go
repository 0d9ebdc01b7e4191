package compat_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// A follower fixture has the embedded stores of a primary, in sourceFile, and of a gateway whose
// replica.source names it. In "follower" that gateway still follows, and in "follower-promoted" it does not.

// pair is a primary and its replica.
type pair struct {
	t                *testing.T
	program          program
	primary, replica *server
	from, to         *observer
}

func startPair(t *testing.T, p program, primaryDir, replicaDir string) *pair {
	acls := []string{"--authorization.authorizer=acls", "--authorization.super_users=User:ANONYMOUS"}
	primary := serveSide(t, p, slices.Concat(embeddedFlags(primaryDir), acls)...)
	replica := serveSide(t, p, slices.Concat(embeddedFlags(replicaDir), acls, []string{"--replica.source=" + primary.address()})...)
	return &pair{
		t: t, program: p, primary: primary, replica: replica,
		from: &observer{client: connect(t, primary.address())}, to: &observer{client: connect(t, replica.address())},
	}
}

// openPair starts both gateways over a copy of a fixture.
func openPair(t *testing.T, p program, fixture string) *pair {
	dir := t.TempDir()
	unzip(t, filepath.Join(fixture, sourceFile), dir)
	return startPair(t, p, dir, openEmbedded(t, fixture))
}

// copied describes what a replica copies from its primary.
func (o *observer) copied() []string {
	o.lines = nil
	if topics, err := o.admin.ListTopics(o.t.Context(), "orders"); err != nil || topics.Error() != nil {
		return nil
	}
	const latest = -1
	o.add("end %d", o.listOffset("orders", 0, latest).Offset)
	o.groups()
	o.acls()
	o.quotas()
	return o.lines
}

func (p *pair) awaitCopy() {
	p.t.Helper()
	want, deadline := p.from.copied(), time.Now().Add(timeout/2)
	for !slices.Equal(want, p.to.copied()) && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
	}
	require.Equal(p.t, want, p.to.copied())
}

func (p *pair) promote() {
	p.program.run(p.t, "migrate", "promote", "--to", p.replica.address())
}

func recordFollower(t *testing.T, p program, fixture string) {
	recordPair(t, p, fixture, func(*pair) {})
	writeFile(t, filepath.Join(fixture, expectedFile), continueFollowing(t, p, fixture))
}

func recordPromotedFollower(t *testing.T, p program, fixture string) {
	recordPair(t, p, fixture, func(p *pair) {
		p.promote()
		p.to.produce("orders", 0, recordtest.Values("after the promotion"))
	})
	writeFile(t, filepath.Join(fixture, expectedFile), stayPromoted(t, p, fixture))
}

// recordPair copies records, a commit, ACLs and quotas, and then calls last.
func recordPair(t *testing.T, p program, fixture string, last func(*pair)) {
	if !strings.Contains(p.run(t, "config"), "replica.source") {
		t.Skip("this release has no replica.source")
	}
	primaryDir, replicaDir := t.TempDir(), t.TempDir()
	pair := startPair(t, p, primaryDir, replicaDir)
	pair.from.createTopic("orders", 1, nil)
	pair.from.produce("orders", 0, recordtest.Values("first", "second"), recordtest.Values("third"))
	pair.from.commit("billing", kadm.Offset{Topic: "orders", At: 2, LeaderEpoch: -1})
	pair.from.populateSecurity()
	pair.awaitCopy()
	last(pair)
	pair.replica.stop(t)
	pair.primary.stop(t)
	zipDir(t, primaryDir, filepath.Join(fixture, sourceFile))
	zipDir(t, replicaDir, filepath.Join(fixture, dataFile))
}

// changePrimary also removes ACLs. A replica follows that only if it still knows that it has copied them.
func (p *pair) changePrimary() {
	p.from.produce("orders", 0, recordtest.Values("written later"))
	p.from.commit("billing", kadm.Offset{Topic: "orders", At: 4, LeaderEpoch: -1})
	p.program.run(p.t, "acls", "delete", "--allow-principal", "alice", "--bootstrap", p.primary.address())
}

// describeReplica produces to the replica, and describes what it has.
func (p *pair) describeReplica() string {
	p.to.produce("orders", 0, recordtest.Values("produced"))
	p.to.copied()
	for _, r := range p.to.fetchAt(kgo.ReadCommitted(), "orders", 0, 0) {
		p.to.add("record %d %s", r.Offset, show(r.Value))
	}
	return strings.Join(p.to.lines, "\n") + "\n"
}

func continueFollowing(t *testing.T, p program, fixture string) string {
	pair := openPair(t, p, fixture)
	pair.changePrimary()
	pair.awaitCopy()
	pair.promote()
	return pair.describeReplica()
}

func stayPromoted(t *testing.T, p program, fixture string) string {
	pair := openPair(t, p, fixture)
	pair.changePrimary()
	client := newKafkaClient(t, pair.replica.address())
	require.Eventually(t, func() bool {
		status, err := replicastatus.Ask(t.Context(), client)
		return err == nil && status != nil && status.State == replicastatus.Promoted
	}, timeout, 100*time.Millisecond)
	return pair.describeReplica()
}

func TestReplicaKeepsFollowing(t *testing.T) {
	t.Parallel()
	eachRecording(t, "follower", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), continueFollowing(t, current(), fixture))
	})
}

func TestReplicaStaysPromoted(t *testing.T) {
	t.Parallel()
	eachRecording(t, "follower-promoted", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), stayPromoted(t, current(), fixture))
	})
}
