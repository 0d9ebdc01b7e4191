// Package rehearsal tests the command rehearse against simulated deployments.
package rehearsal
