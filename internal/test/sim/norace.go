//go:build !race

package sim

func limitCores() {}
