package dispatch

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests/errorresponse"
)

// populate gives every list one element.
func populate(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				populate(value)
			}
		}
	}
}

// A plugin may give any API a role.
func TestDefaultFailureShowsItsCodeForEveryAPI(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		for version := int16(0); kmsg.RequestForKey(key) != nil && version <= kmsg.RequestForKey(key).MaxVersion(); version++ {
			req := kmsg.RequestForKey(key)
			populate(reflect.ValueOf(req).Elem())
			req.SetVersion(version)
			resp, err := errorresponse.For(t.Context(), handler.Call{}, req, handler.Failure{Code: 0x7b7c, Message: new("why")})
			require.NoError(t, err)
			if !reflect.DeepEqual(resp, req.ResponseKind()) || len(codesOf(resp).steps) > 0 {
				assert.Contains(t, string(resp.AppendTo(nil)), "\x7b\x7c", "%T v%d", req, version)
			}
		}
	}
}

type exhausted struct{ handler.Memory }

var errExhausted = errors.New("no memory")

func (exhausted) Reserve(context.Context, int64) error { return errExhausted }

func TestDefaultFailureReservesItsMemory(t *testing.T) {
	_, err := errorresponse.For(t.Context(), handler.Call{Memory: exhausted{}}, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}, handler.Failure{Code: 1})
	require.ErrorIs(t, err, errExhausted)
}

// These are types as a plugin may write them: with unexported fields, and without a method Default.
type (
	ownRequest struct {
		kmsg.Request
		Names   []string
		decoded []string
	}
	ownResponse struct {
		kmsg.Response
		Results []ownResult
		pending []ownResult
	}
	ownResult struct {
		note string
		Name string
		ownStatus
	}
	ownStatus struct{ ErrorCode int16 }
)

func (*ownRequest) ResponseKind() kmsg.Response { return new(ownResponse) }

func TestDefaultFailureOfAPluginsOwnTypes(t *testing.T) {
	resp, err := errorresponse.For(t.Context(), handler.Call{}, &ownRequest{Names: []string{"a"}, decoded: []string{"b"}}, handler.Failure{Code: 41})
	require.NoError(t, err)
	require.Equal(t, &ownResponse{Results: []ownResult{{note: "", Name: "a", ownStatus: ownStatus{41}}}, pending: nil}, resp)
	require.NotEmpty(t, codesOf(resp).steps, "the metrics find the embedded code")
}
