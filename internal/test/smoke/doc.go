// Package smoke tests a whole gateway with a real client. Unlike the other packages that link the gateway, it is part
// of `make test`.
package smoke
