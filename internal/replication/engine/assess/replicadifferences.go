package assess

import (
	"strings"

	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// A command such as status cannot compare everything that a replica does, so it also asks the replica for its status.
// The problems in a status have no Kind. This file tells them apart by their subjects, their flags and their messages.

// ReplicaDifferences picks from a replica's status the problems that a command cannot find by itself, such as different
// passwords. A change that waits for the operator after a lost tail is an error, and the others are warnings.
func ReplicaDifferences(status *replicastatus.Status) (differences []Problem) {
	if status == nil {
		return nil
	}
	for _, problem := range status.Problems {
		if settingWaitsForOperator(problem) {
			differences = append(differences, newProblem(Differs, Error, problem.Subject, "%s", problem.Message))
		} else if onlyReplicaFinds(problem) {
			differences = append(differences, newProblem(Differs, Warning, problem.Subject, "%s", problem.Message))
		}
	}
	return differences
}

// settingWaitsForOperator reports whether a problem is a change of a setting that waits after a lost tail. A commit can
// wait too, but a command finds that by itself.
func settingWaitsForOperator(problem replicastatus.Problem) bool {
	// A replica sets Sensitive if the subject is ACLs, quotas, users or configs, so that flag tells settings from commits.
	isAboutSetting := problem.Sensitive
	waitsForAccept := strings.HasSuffix(problem.Message, AwaitsAcceptMessage) // the message of every such change ends so
	return isAboutSetting && waitsForAccept
}

// onlyReplicaFinds reports whether a problem comes from a comparison that a command does not make. A command
// compares ACLs and the groups' commits itself, and would otherwise report their differences twice.
func onlyReplicaFinds(problem replicastatus.Problem) bool {
	switch problem.Subject {
	case UserSubject, ConfigSubject, BrokerSubject:
		return true
	case ACLSubject, GroupsSubject:
		return false
	}
	return problem.Difference // true if the two sides differ, as in a quota
}
