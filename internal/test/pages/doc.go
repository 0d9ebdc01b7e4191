// Package pages tests the commands, outputs and configurations of the manual against the binary.
package pages
