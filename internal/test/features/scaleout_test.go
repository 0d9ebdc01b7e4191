//go:build synctests

package features

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// startPair starts two active gateways.
func startPair(t *testing.T, spec sim.Spec) (controller, member *sim.Gateway) {
	spec.Mode, spec.Gateways = sim.Active, 2
	d := sim.Start(t, spec)
	return d.Controller(), d.Gateways[2-d.Controller().ID]
}

func ask[R kmsg.Response](t *testing.T, g *sim.Gateway, req kmsg.Request) R {
	t.Helper()
	resp, err := g.Call(t.Context(), req)
	require.NoError(t, err)
	return resp.(R)
}

// renewer serves an API that the gateway lacks. Its response has the ID of the gateway that handles it.
func renewer(options ...handler.Option) sim.Module {
	return fx.Provide(func(node *settings.Node) handler.Out {
		renew := func(context.Context, handler.Call, *kmsg.RenewDelegationTokenRequest) (*kmsg.RenewDelegationTokenResponse, error) {
			return &kmsg.RenewDelegationTokenResponse{ExpiryTimestamp: int64(node.ID)}, nil
		}
		return handler.Out{Handler: handler.New(1, 1, guard.Body(2, guard.Bytes(), guard.Int64()), handler.CloseConnection, renew, options...)}
	})
}

func renew(t *testing.T, g *sim.Gateway) (code int16, handledBy int64) {
	resp := ask[*kmsg.RenewDelegationTokenResponse](t, g, &kmsg.RenewDelegationTokenRequest{Version: 1})
	return resp.ErrorCode, resp.ExpiryTimestamp
}

func TestNewAPIFollowsItsRole(t *testing.T) {
	for _, role := range []handler.Role{0, handler.AnyGateway, handler.Controller, handler.Coordinator} {
		sim.Run(t, func(t *testing.T) {
			controller, member := startPair(t, sim.Spec{Modules: []sim.Module{renewer(handler.RunsOn(role))}})
			code, handledBy := renew(t, controller)
			require.Zero(t, code)
			require.EqualValues(t, controller.ID, handledBy)
			switch code, handledBy := renew(t, member); role {
			case handler.Controller:
				require.EqualValues(t, controller.ID, handledBy)
			case handler.Coordinator:
				require.Equal(t, kerr.NotCoordinator.Code, code)
			default:
				require.EqualValues(t, member.ID, handledBy)
			}
		})
	}
}

func TestNewAPIFailsInItsOwnWay(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		fail := func(_ context.Context, _ handler.Call, _ *kmsg.RenewDelegationTokenRequest, f handler.Failure) (*kmsg.RenewDelegationTokenResponse, error) {
			return &kmsg.RenewDelegationTokenResponse{ErrorCode: f.Code, ExpiryTimestamp: -1}, nil
		}
		controller, member := startPair(t, sim.Spec{Modules: []sim.Module{renewer(handler.RunsOn(handler.Controller), handler.FailsWith(fail))}})
		defer controller.Pause()()
		code, handledBy := renew(t, member)
		require.Equal(t, kerr.RequestTimedOut.Code, code)
		require.EqualValues(t, -1, handledBy)
	})
}

func TestReplacementsThatDeclareNothingKeepTheirRoles(t *testing.T) {
	deleter := fx.Provide(func(node *settings.Node) handler.Replacement {
		return handler.Replacement{Handler: handler.New(1, 1, guard.Body(4, guard.Array[string](guard.String()), guard.Int32()), handler.CloseConnection,
			func(context.Context, handler.Call, *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
				return &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new(fmt.Sprint(node.ID))}}}, nil
			})}
	})
	describer := fx.Provide(func() handler.Replacement {
		return handler.Replacement{Handler: handler.New(0, 0, guard.Body(5, guard.Array[string](guard.String())), handler.CloseConnection,
			func(context.Context, handler.Call, *kmsg.DescribeGroupsRequest) (*kmsg.DescribeGroupsResponse, error) {
				return &kmsg.DescribeGroupsResponse{}, nil
			})}
	})
	sim.Run(t, func(t *testing.T) {
		controller, member := startPair(t, sim.Spec{Modules: []sim.Module{deleter, describer}})
		deleted := ask[*kmsg.DeleteTopicsResponse](t, member, &kmsg.DeleteTopicsRequest{Version: 1})
		require.Equal(t, fmt.Sprint(controller.ID), *deleted.Topics[0].Topic)
		describe := &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}
		require.Equal(t, kerr.NotCoordinator.Code, ask[*kmsg.DescribeGroupsResponse](t, member, describe).Groups[0].ErrorCode)
		require.Empty(t, ask[*kmsg.DescribeGroupsResponse](t, controller, describe).Groups)
	})
}

// lookUp returns the distinct error codes for 20 topics that do not exist, and how long that took in virtual time.
func lookUp(t *testing.T, g *sim.Gateway) (codes map[int16]bool, took time.Duration) {
	req := &kmsg.MetadataRequest{Version: 4}
	for i := range 20 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint("missing-", i))})
	}
	began, codes := time.Now(), map[int16]bool{}
	for _, topic := range ask[*kmsg.MetadataResponse](t, g, req).Topics {
		codes[topic.ErrorCode] = true
	}
	return codes, time.Since(began)
}

func TestUnknownTopicsShareOneLookup(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		const latency = 5 * time.Millisecond
		_, member := startPair(t, sim.Spec{Latency: latency})
		codes, took := lookUp(t, member)
		require.Equal(t, map[int16]bool{kerr.UnknownTopicOrPartition.Code: true}, codes)
		require.Less(t, int(took/(2*latency)), 10, "round trips")
	})
}

func TestUnknownTopicsDoNotWaitForAControllerThatHangs(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		controller, member := startPair(t, sim.Spec{})
		resume := controller.Pause()
		for _, limit := range []time.Duration{1500 * time.Millisecond, 250 * time.Millisecond, 10 * time.Millisecond} {
			codes, took := lookUp(t, member)
			require.Equal(t, map[int16]bool{kerr.NotController.Code: true}, codes, "nobody has confirmed that they are missing")
			require.Less(t, took, limit)
		}
		resume()
		time.Sleep(100 * time.Millisecond)
		codes, _ := lookUp(t, member)
		require.Equal(t, map[int16]bool{kerr.UnknownTopicOrPartition.Code: true}, codes)
	})
}
