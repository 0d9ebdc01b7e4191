package replicastatus

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExclusionsKnowTheirTopics(t *testing.T) {
	status := Status{LeftOut: []string{"the topic logs", "the groups that match the topic *", "the ACLs"}}
	want := []Exclusion{ExcludedTopic("logs"), {Phrase: "the groups that match the topic *"}, {Phrase: "the ACLs"}}
	require.Equal(t, want, status.Exclusions())
}
