package security

import "context"

// The numbers that identify SCRAM mechanisms in the Kafka protocol (KIP-554).
const (
	ScramSHA256 int8 = 1
	ScramSHA512 int8 = 2
)

// ScramCredential is what a server stores instead of a password (RFC 5802). It does not reveal the
// password, but anyone who has it can impersonate the server.
type ScramCredential struct {
	Iterations                 int32
	Salt, StoredKey, ServerKey []byte
	// Fixed marks a credential that the operator has defined elsewhere, such as in the users file.
	// Clients cannot alter that user's credentials.
	Fixed bool
}

// ScramChange changes one credential of one user: a nil Credential deletes it.
type ScramChange struct {
	User       string
	Mechanism  int8
	Credential *ScramCredential
}

// ScramUser is a user as DescribeUserScramCredentials reports it. Iterations maps each mechanism
// for which the user has a credential to its iteration count.
type ScramUser struct {
	Name       string
	Iterations map[int8]int32
}

// ScramCredentials stores users' credentials. Authentication reads them, and the APIs
// DescribeUserScramCredentials and AlterUserScramCredentials manage them. Every implementation must
// be safe for concurrent use and pass securitytest.ScramCredentials.
type ScramCredentials interface {
	// ScramCredential returns a user's credential for a mechanism, from memory. ok is false if
	// there is none.
	ScramCredential(user string, mechanism int8) (c ScramCredential, ok bool)
	// ScramUsers returns all users, sorted by name.
	ScramUsers(ctx context.Context) ([]ScramUser, error)
	// AlterScramCredentials applies the changes atomically, and returns once they are in effect and
	// durable. Deleting a credential that does not exist is not an error, so a caller that needs to
	// know must check first. If any change is for a user with Fixed credentials, all changes are
	// rejected. After an error, either all changes were applied or none; the caller can retry them
	// to reach a known state.
	AlterScramCredentials(ctx context.Context, changes []ScramChange) error
}
