// Package scripts tests .ci/run, the Makefile and the scripts that the workflows call, with fakes of the
// programs that they start, and the repair script for Iggy 0.8. It has no other code.
package scripts
