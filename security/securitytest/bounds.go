package securitytest

import (
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
)

// Bounds is the conformance suite for the enforcement of quotas. It applies to every
// security.Quotas, even one whose quotas cannot be listed or changed. [Quotas], the suite for a
// security.QuotaList, includes it.
//
// open must return a quota manager that has recorded no usage. It runs in a synctest bubble, and
// must not start a goroutine that outlives the test.
func Bounds(t *testing.T, open func(t *testing.T) security.Quotas) {
	for name, test := range map[string]func(*testing.T, security.Quotas){
		"ValidThrottleTimes": testValidThrottleTimes,
		"BurstAllowance":     testBurstAllowance,
		"TryUse":             testTryUse,
		"Refund":             testRefund,
		"Concurrent":         testConcurrentUsage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, open(t)) })
		})
	}
}

// sampleClients returns clients with empty, ordinary and very long names.
func sampleClients() []security.Requester {
	long := strings.Repeat("ü", 1000)
	return []security.Requester{
		{}, {Principal: security.Anonymous, Host: "::1"}, Requester("alice", "app"), Requester("alice", ""), Requester(long, long),
	}
}

// requireThrottle fails the test unless d is a valid throttle time.
func requireThrottle(t *testing.T, d time.Duration) {
	t.Helper()
	require.GreaterOrEqual(t, d, time.Duration(0))
	require.Zero(t, d%time.Millisecond, "%v is not in whole milliseconds", d)
}

// Every call returns a valid throttle time without blocking, and a client
// without a quota is never throttled.
func testValidThrottleTimes(t *testing.T, q security.Quotas) {
	began := time.Now()
	for _, who := range sampleClients() {
		for _, kind := range security.QuotaKinds {
			burst := q.Most(who, kind) // the largest unthrottled amount; infinite without a quota
			require.False(t, math.IsNaN(burst) || burst < 0, "%v may use %v of %v", who, burst, kind)
			for _, amount := range []float64{0, 1e-9, 1, 1e15, -1e15} {
				requireThrottle(t, q.TryUse(who, kind, amount))
				throttle := q.Use(who, kind, amount)
				requireThrottle(t, throttle)
				if math.IsInf(burst, 1) {
					require.Zero(t, throttle, "%v was throttled without a quota for %v", who, kind)
				}
			}
		}
		require.Zero(t, q.Use(who, security.NoQuota, 1e15))
		require.Zero(t, q.TryUse(who, security.NoQuota, 1e15))
	}
	for _, host := range []string{"10.0.0.7", "::1", "fe80::1%eth0", "", "no address"} {
		rate := q.ConnectionRate(host)
		require.False(t, math.IsNaN(rate) || math.IsInf(rate, 0) || rate < 0, "%v connections a second", rate)
	}
	require.Equal(t, began, time.Now(), "the quota manager must not block")
}

// eachLimitedKind calls test for each quota kind that limits a sample client. burst is the amount
// that the client may use at once without being throttled, as the method Most reports it.
func eachLimitedKind(q security.Quotas, test func(who security.Requester, kind security.QuotaKind, burst float64)) {
	for _, kind := range security.QuotaKinds {
		// Use only one client, because the usage of other clients may count against the same quota.
		who := Requester("alice", "app")
		if burst := q.Most(who, kind); !math.IsInf(burst, 1) {
			test(who, kind, burst)
		}
	}
}

// A client may use the amount that the method Most returns in a burst, but not much more.
func testBurstAllowance(t *testing.T, q security.Quotas) {
	eachLimitedKind(q, func(who security.Requester, kind security.QuotaKind, burst float64) {
		require.Zero(t, q.Use(who, kind, burst), "%v", kind)
		require.NotZero(t, q.Use(who, kind, 2*burst+1), "%v", kind)
	})
}

// Rejected usage is not charged, and a client that waits is admitted again.
func testTryUse(t *testing.T, q security.Quotas) {
	eachLimitedKind(q, func(who security.Requester, kind security.QuotaKind, burst float64) {
		require.NotZero(t, q.Use(who, kind, 3*burst+1), "%v", kind)
		first := q.TryUse(who, kind, 1)
		require.NotZero(t, first, "%v", kind)
		for range 100 {
			require.Equal(t, first, q.TryUse(who, kind, 3*burst+1), "%v: rejected usage must not be charged", kind)
		}
		time.Sleep(time.Hour)
		require.Zero(t, q.TryUse(who, kind, burst/2), "%v", kind)
	})
}

// A negative amount refunds earlier usage.
func testRefund(t *testing.T, q security.Quotas) {
	eachLimitedKind(q, func(who security.Requester, kind security.QuotaKind, burst float64) {
		require.NotZero(t, q.Use(who, kind, 3*burst+1), "%v", kind)
		q.Use(who, kind, -3*burst-1)
		require.Zero(t, q.Use(who, kind, burst/2), "%v", kind)
	})
}

// Concurrent calls lose no usage.
func testConcurrentUsage(t *testing.T, q security.Quotas) {
	eachLimitedKind(q, func(who security.Requester, kind security.QuotaKind, burst float64) {
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				q.TryUse(who, kind, burst/10)
				q.Use(who, kind, burst/10)
				q.Most(who, kind)
				q.ConnectionRate(who.Host)
			})
		}
		wg.Wait()
		require.NotZero(t, q.Use(who, kind, 1), "%v", kind)
	})
}
