// Package scripts tests .ci/run, the Makefile and the scripts that the workflows call, with fakes of the
// programs that they start, and the scripts and commands that repair and start Iggy. It has no other code.
package scripts
