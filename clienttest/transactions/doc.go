// Package transactions tests transactions request by request, on each storage that supports them.
package transactions
