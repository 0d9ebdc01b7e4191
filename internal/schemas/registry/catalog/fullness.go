package catalog

import "github.com/iggykafka/gateway/internal/health/fullness"

// Fullness returns how much of the registry's capacity is used. Soft-deleted versions count.
func (c *Catalog) Fullness() fullness.Ratios {
	return fullness.Ratios{
		fullness.RegistryVersions: fullness.Of(c.Len(), maxVersions),
		fullness.RegistryBytes:    fullness.Of(c.bytes, maxBytes),
	}
}
