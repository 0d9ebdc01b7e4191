package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEntriesWhoseNamesContainAKey(t *testing.T) {
	type topic struct {
		Name       string   `config:"name"`
		Partitions int32    `config:"partitions,zero"`
		Configs    []string `config:"configs"`
	}
	var c struct {
		Topics map[string]topic `config:"topics"`
	}
	path := filepath.Join(t.TempDir(), "c.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`
topics:
  connect.configs: {partitions: 1, configs: {cleanup.policy: compact}}
  app.configs.v1: {}
  user.name: {}
  shop.name.v1:
  shop.partitions: {partitions: 2}
  bare.configs: {}
  half.configs: {retention.ms: 1d}
  flat.partitions: 4
  flat.configs.retention.ms: 1d
  indented: {configs: {partitions: 3}}
`), 0o600))
	tree := NewTree(&c, func(k *Key) { k.Pairs = k.Pattern == "topics.NAME.configs" }, nil)
	require.Empty(t, tree.Load(Sources{File: path}).Problems())
	require.Contains(t, c.Topics, "bare")
	delete(c.Topics, "bare")
	require.Equal(t, map[string]topic{
		"connect_configs": {Name: "connect.configs", Partitions: 1, Configs: []string{"cleanup.policy=compact"}},
		"app_configs_v1":  {Name: "app.configs.v1"},
		"user_name":       {Name: "user.name"},
		"shop_name_v1":    {Name: "shop.name.v1"},
		"shop_partitions": {Name: "shop.partitions", Partitions: 2},
		"half":            {Configs: []string{"retention.ms=1d"}},
		"flat":            {Partitions: 4, Configs: []string{"retention.ms=1d"}},
		"indented":        {Configs: []string{"partitions=3"}},
	}, c.Topics)
}
