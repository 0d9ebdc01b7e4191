// Package users keeps SCRAM credentials. They come from two places: clients
// create them in the backend with AlterUserScramCredentials (KIP-554), and the
// operator lists them in a users file, which bootstraps the first
// administrator.
//
// This package is for programs that list their modules themselves, and for plugins that replace the store of
// credentials. Only [Module], [Config] and the names that the manual shows are promised to stay.
//
// The [Store] serves authentication from memory. A client's change takes effect
// only after it is written to the backend. That write is atomic, so after a
// restart either all of the change is in effect or none of it.
//
// Credentials use PostgreSQL's format (pg_authid.rolpassword), both in the
// backend and in the users file, where the user name precedes them:
//
//	alice:SCRAM-SHA-512$4096:<salt>$<stored key>:<server key>
//
// The salt and keys are in base64. A user in the file has only the file's
// credentials: stored entries with that name are ignored, and clients cannot
// alter the user.
package users
