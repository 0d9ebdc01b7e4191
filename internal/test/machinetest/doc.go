// Package machinetest runs the files of deploy/production unchanged, on machines that a test can break.
//
// A machine is a network namespace with an address on a bridge, its own directories in /etc, and an ext4 disk
// on a loop device. All machines share the kernel, the clock and the cores. The package needs Linux and root.
// Nothing outside the test's namespaces can reach a machine, and nothing is left when the test's process ends.
package machinetest
