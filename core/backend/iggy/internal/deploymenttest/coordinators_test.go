//go:build synctests

package deploymenttest

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/coordinators"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// fill gives every list of a request one element, and every string a value.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			v.Set(reflect.ValueOf(new("a")))
		}
	case reflect.String:
		v.SetString("a")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value)
			}
		}
	}
}

// codes returns the error codes in a response that are not 0.
func codes(v reflect.Value) (found []int16) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			found = append(found, codes(v.Index(i))...)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" && !value.IsZero() {
				found = append(found, value.Interface().(int16))
			}
			found = append(found, codes(value)...)
		}
	}
	return found
}

var durable = configure(func(c *app.Config) { c.Groups.Coordinator = "durable" })

func TestEveryVersionOfTheCoordinatorsAPIsIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		_, b := c.add(), c.add()
		keys := []int16{8, 9, 11, 12, 13, 14, 15, 22, 24, 25, 26, 28, 42, 47, 65, 68, 69, 76, 77, 88, 89, 90, 91, 92}
		tested := 0
		for _, api := range ask[*kmsg.ApiVersionsResponse](b, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
			if !slices.Contains(keys, api.ApiKey) {
				continue
			}
			tested++
			for version := api.MinVersion; version <= api.MaxVersion; version++ {
				req := kmsg.RequestForKey(api.ApiKey)
				fill(reflect.ValueOf(req).Elem())
				req.SetVersion(version)
				require.Equal(t, []int16{kerr.NotCoordinator.Code}, codes(reflect.ValueOf(ask[kmsg.Response](b, req)).Elem()), "%T v%d", req, version)
			}
		}
		require.Len(t, keys, tested)
		require.Zero(t, ask[*kmsg.InitProducerIDResponse](b, kmsg.NewPtrInitProducerIDRequest()).ErrorCode, "an idempotent producer")
	})
}

func TestGroupsFollowTheController(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		requireLists := func(n *node, code int16, groups int) {
			t.Helper()
			list := ask[*kmsg.ListGroupsResponse](n, kmsg.NewPtrListGroupsRequest())
			require.Equal(t, code, list.ErrorCode)
			require.Len(t, list.Groups, groups)
			require.Equal(t, code, ask[*kmsg.ListTransactionsResponse](n, kmsg.NewPtrListTransactionsRequest()).ErrorCode)
		}
		first, second, promote := c.withoutController()
		requireLists(first, kerr.CoordinatorLoadInProgress.Code, 0)
		requireLists(second, kerr.CoordinatorLoadInProgress.Code, 0)

		promote()
		first.create("a", 1)
		commit := &kmsg.OffsetCommitRequest{Version: 7, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "a", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
		}}
		require.Empty(t, codes(reflect.ValueOf(ask[kmsg.Response](first, commit)).Elem()))
		requireLists(first, 0, 1)
		requireLists(second, 0, 0)
		second.page("/readyz") // a member is ready without groups

		first.Stop()
		c.controllerIs(second)
		requireLists(second, 0, 1)
	}, durable, withAdmin)
}

func TestLedgerOpensAtPromotion(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		var ledger coordinator.Ledger
		a, b := c.add(), c.add(fx.Invoke(func(b backend.Backend) { ledger = coordinators.Ledger(b) }))
		use := func() []error {
			_, err := ledger.ExpireOffsets(t.Context(), "g", time.Now(), nil)
			return []error{err, ledger.SaveGroup(t.Context(), "g", nil), ledger.EachGroup(t.Context(), func(string, []byte) error { return nil })}
		}
		require.Equal(t, slices.Repeat([]error{backend.ErrNotController}, 3), use())
		a.Stop()
		c.controllerIs(b)
		require.Equal(t, make([]error, 3), use())
	})
}

func TestStopInterruptsAPromotion(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		var events []string
		starting := make(chan struct{})
		record := func(event string) func(context.Context) error {
			return func(context.Context) error {
				events = append(events, event)
				return nil
			}
		}
		a, b := c.add(), c.add(fx.Invoke(func(p coordinator.Promotion) {
			p.Run(func(ctx context.Context) error {
				close(starting)
				<-ctx.Done()
				return record("start")(ctx)
			}, record("stop"))
			p.Run(record("a promotion after the stop"), record("a stop without a start"))
		}))
		a.Stop()
		receive(t, starting)
		b.Stop()
		require.Equal(t, []string{"start", "stop"}, events)
	})
}

func TestLoneGatewayIsReadyWhenItServes(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		first := c.add()
		partitions := first.create("t", 2)
		require.NoError(t, first.append(partitions[0], by(1, 0, "a")).Err)
		first.Stop()

		var promotions []string
		for _, name := range []string{"first", "second"} {
			first.Modules = append(first.Modules, onPromotion(func(ctx context.Context) error {
				assert.Equal(t, backend.NoGateway, first.membership().Controller)
				promotions = append(promotions, name)
				return first.store().ChangeEntries(ctx, format.KindTransaction, nil)
			}))
		}
		first.start()
		require.Equal(t, []string{"first", "second"}, promotions)
		require.Equal(t, first.ID, first.membership().Controller)
		require.Equal(t, partitions, first.leads(partitions))
		require.Equal(t, []string{"a"}, first.values(partitions[0]))
		require.NoError(t, first.health())
	})
}

func TestSignalEndsThePromotionAtTheStart(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.prepare()
		n.Modules = append(n.Modules, onPromotion(func(ctx context.Context) error {
			n.Terminate()
			<-ctx.Done()
			return ctx.Err()
		}))
		require.NoError(t, n.refusal())
	})
}

func TestFailedPromotionAtTheStartIsFinal(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.prepare(onPromotion(func(context.Context) error { return errors.New("no coordinator") }))
		require.ErrorContains(t, n.refusal(), "no coordinator")
		require.Error(t, n.health())
	})
}

func TestFailedPromotionGivesTheLeasesUp(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b := c.add(), c.add(onPromotion(func(context.Context) error { return errors.New("no coordinator") }))
		former := b.store()
		a.Stop()
		c.Await("the end of its lease", func() bool {
			require.NotEqual(t, b.ID, b.membership().Controller)
			return !hasLease(former)
		})
		b.Stop()
		c.controllerIs(c.add())
	}, endlessLease)
}
