package schemas

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// series repeats a text, with a number from 1 in place of each @.
func series(count int, text, separator string) string {
	parts := make([]string, count)
	for i := range parts {
		parts[i] = strings.ReplaceAll(text, "@", strconv.Itoa(i+1))
	}
	return strings.Join(parts, separator)
}

func memStats() (stats runtime.MemStats) {
	runtime.GC()
	runtime.GC() // which empties the pools
	runtime.ReadMemStats(&stats)
	return stats
}

func TestTheCacheCountsWhatASchemaCompilesTo(t *testing.T) {
	properties := func(count int, schema string) sr.Schema {
		return sr.Schema{Type: sr.TypeJSON, Schema: `{"properties":{` + series(count, `"p@":`+schema, ",") + `}}`}
	}
	for name, schema := range map[string]sr.Schema{
		"fields":           properties(1000, `{"type":"string"}`),
		"alternatives":     properties(300, `{"anyOf":[{"type":"string"},{"type":"null"}]}`),
		"Unicode patterns": properties(40, `{"pattern":"^[\\p{L}\\p{N} .,-]{@,255}$"}`),
		"ASCII patterns":   properties(40, `{"pattern":"^[a-zA-Z0-9_]{@,255}$"}`),
		"backtracking":     properties(300, `{"pattern":"^(?!@)[\\p{L}_]+$"}`),
		"Avro":             {Schema: `{"type":"record","name":"R","fields":[` + series(3000, `{"name":"f@","type":["null","int"],"default":null}`, ",") + `]}`},
		"Protobuf":         {Type: sr.TypeProtobuf, Schema: proto3 + series(500, `message M@ { int32 a = 1; string b = 2; M@ c = 3; }`, "")},
	} {
		t.Run(name, func(t *testing.T) {
			r := open(t, Settings{URL: confluent{subjects: map[string]sr.SubjectSchema{"t-value": {ID: 1, Schema: schema}}}.start(t)})
			value := []byte(`{}`)
			if strings.HasSuffix(name, "patterns") { // which are compiled when they are applied
				value = []byte(`{` + series(40, `"p@":""`, ",") + `}`)
			}
			_ = validate(t, r, Origin{Topic: "t"}, framed(1, value...), nil)
			counted, with := r.cache.bytes, memStats()
			r.Close()
			r.cache.entries.Purge()
			used := int(with.HeapAlloc - memStats().HeapAlloc)
			require.Less(t, used, counted)
			require.Less(t, counted, min(4*used, 8<<20))
			require.Zero(t, r.cache.bytes)
		})
	}
}

func TestSchemasOfManyTopicsAreCompiledOnce(t *testing.T) {
	const topics = 700
	schema, err := newCompiled(sr.Schema{Type: sr.TypeJSON, Schema: `{"properties":{` + series(300, `"field@":{"type":"string"}`, ",") + `}}`}, nil)
	require.NoError(t, err)
	schema.size += schema.Codec.(codec.Lazy).Compile()
	loads := 0
	c := newCache(func(context.Context, schemaID) (compiled, error) {
		loads++
		return schema, nil
	}, time.Hour, topics)
	defer c.close()
	for i := range 2 * topics {
		_, err := c.get(t.Context(), Origin{}, schemaID{number: 1 + i%topics})
		require.NoError(t, err)
	}
	require.Equal(t, topics, loads)
}

func TestSmallSchemasCannotTakeMuchMemory(t *testing.T) {
	long, name := strings.Repeat("k", 100_000), strings.Repeat("n", 1900)
	for i, c := range []struct {
		format     sr.SchemaType
		text, want string
	}{
		{sr.TypeJSON, `{"properties":{"` + long + `":{"properties":{` + series(5000, `"p@":{}`, ",") + `}}}}`, "128 MiB"},
		{sr.TypeJSON, `{"properties":{"` + long + `":{"required":[` + series(5000, `@`, ",") + `]}}}`, "128 MiB"},
		{sr.TypeJSON, `{"$id":"/` + long + `/","allOf":[` + series(5000, `{"$id":"@"}`, ",") + `]}`, "128 MiB"},
		{sr.TypeAvro, `{"type":"fixed","size":1,"name":"` + name + `.F","aliases":[` + series(20_000, `"a@"`, ",") + `]}`, "16 MiB"},
		{sr.TypeProtobuf, proto3 + `message ` + name + ` { enum E { Z = 0; ` + series(10_000, `V@ = @;`, "") + `}}`, "16 MiB"},
		{sr.TypeAvro, `[` + strings.Repeat("0,", 400_000) + `0]`, "tokens"},
		{sr.TypeProtobuf, proto3 + strings.Repeat(";", 500_000), "tokens"},
	} {
		before := memStats()
		_, err := Parse(c.format, c.text, nil)
		require.ErrorContains(t, err, c.want, i)
		require.Less(t, memStats().TotalAlloc-before.TotalAlloc, uint64(256<<20), "case %d, including its garbage", i)

		stored, err := newCompiled(sr.Schema{Type: c.format, Schema: c.text}, nil)
		if err == nil {
			err = stored.Validate(t.Context(), []byte(`{}`))
		}
		require.ErrorContains(t, err, c.want, i)
	}
}

func TestPatternsCountTowardsTheLimitOfASchema(t *testing.T) {
	c, err := newCompiled(sr.Schema{Type: sr.TypeJSON, Schema: `{"allOf":[` + series(1000, `{"pattern":"@.{1,1000}"}`, ",") + `]}`}, nil)
	require.NoError(t, err)
	require.ErrorContains(t, c.Validate(t.Context(), []byte(`""`)), "more than 128 MiB")
}

func TestSmallSchemasPassAQueueOfLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, release := NewGate(), make(chan struct{})
		defer close(release)
		var inside atomic.Int32
		crowd := func(size int) int {
			for range 10 {
				go func() {
					_ = gate.Do(t.Context(), size, func() error {
						inside.Add(1)
						<-release
						return nil
					})
				}()
			}
			synctest.Wait()
			return int(inside.Load())
		}
		assert.Equal(t, 1, crowd(largeSource+1))
		assert.Contains(t, []int{2, 3, 4}, crowd(largeSource))
	})
}
