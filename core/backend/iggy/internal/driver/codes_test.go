package driver

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/errcode"
)

// returned has the codes that the source of Iggy 0.10.0 can return for the gateway's requests.
var returned = map[string][]ierror.Code{
	"any request":           {3, 30, 40, 41, 57, 58, 85, 88, 89},
	"bind":                  {14003},
	"read of metadata":      {2, 5, 20, 1009, 2010, 3007, 11001},
	"send":                  {5, 6, 71, 82, 87, 1009, 2010, 3007, 4027, 4036, 4038, 4039},
	"poll":                  {72, 80, 87, 90, 1009, 1010, 2010, 2011, 3007, 4009, 4011, 4100, 11001},
	"consumer offset":       {87, 3021, 3024, 4100, 5000, 5003},
	"create consumer group": {1009, 2010, 5004, 5010},
	"create stream":         {1012, 1013, 1020, 4041, 4042, 4043, 4106, 4107},
	"create topic":          {1009, 1019, 2013, 2014, 2015, 2018, 2019, 2021, 2022, 3013, 4041, 4042, 4043, 4105, 4107},
	"update topic":          {1009, 1019, 2010, 4042, 4043, 4103, 4104, 4105, 4107},
	"create partitions":     {1009, 2010, 2015, 2018, 2019, 2022, 2023, 3013},
	"deletion":              {20, 1009, 2010, 3007, 3014},
}

func TestEveryCodeOfTheServerIsClassified(t *testing.T) {
	for request, list := range returned {
		for _, code := range list {
			require.NotEqual(t, Unlisted, EffectOf(code), "code %d of %s", code, request)
		}
	}
	for _, code := range slices.Concat(returned["any request"], returned["send"]) {
		require.NotEqual(t, Unlisted, EffectOnSend(code), code)
	}
}

// A send that is wrongly taken for refused or postponed is stored twice.
func TestCodesThatLeaveTheOutcomeOpen(t *testing.T) {
	for _, code := range []ierror.Code{30, 40, 57, 59, 85, 3014, 11001} {
		require.Equal(t, Undecided, EffectOf(code), code)
	}
	for _, code := range []ierror.Code{1, 2, 2013, 4006, 4010, 4100, 5000, 9999, 10006, 10009} {
		require.Equal(t, Unlisted, EffectOnSend(code), code)
	}
}

func TestKafkaCodeOfARefusal(t *testing.T) {
	want := map[*kerr.Error][]ierror.Code{
		kerr.MessageTooLarge:   {4017, 4022, 4023, 4036},
		kerr.PolicyViolation:   {1020, 2015, 2021, 2022, 3013},
		kerr.InvalidPartitions: {2019, 2023},
		kerr.InvalidConfig:     {1013, 1019, 2014, 2018, 4041, 4042, 4043, 4103, 4104, 4105, 4107},
		kerr.KafkaStorageError: {2, 3, 4, 5, 6, 41, 71, 72, 80, 82, 3009, 3024, 4009, 4024, 4027, 4038, 4039, 4106, 5010},
	}
	got := map[*kerr.Error][]ierror.Code{}
	for _, code := range slices.AppendSeq(slices.Collect(maps.Keys(sendCodes)), maps.Keys(otherCodes)) {
		cause := fmt.Errorf("server 192.0.2.1: %w", ierror.FromCode(code))
		kind, explained := Refusal(cause)
		require.Equal(t, code, Code(explained))
		if kind == nil {
			continue
		}
		require.Equal(t, Refused, EffectOf(code), code)
		kafka := kerr.TypedErrorForCode(errcode.ForTopics(kind))
		got[kafka] = append(got[kafka], code)
		if kafka != kerr.InvalidConfig { // a ConfigError has its own reason
			require.NotEmpty(t, errcode.Reason(explained), code)
		}
	}
	require.Len(t, got, len(want))
	for kafka := range want {
		require.ElementsMatch(t, want[kafka], got[kafka], kafka.Message)
	}
}
