package sasl

import (
	"context"
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file protects against password guessing and against floods of authentication attempts. Its
// limits are semaphores, whose permits are called slots. An "account" is a user name as claimed
// from one IP address. A "token" is one SASL message from a client.
//
// There are two kinds of slots. A "running slot" is held only while a token is checked, so these
// limit concurrency. A "failure slot" is also kept for a while after a check has failed, so these
// limit the rate of wrong guesses.

const (
	// The numbers of failure slots, which a failed attempt keeps for sasl.max_failure_delay.
	slotsPerAccount = 32
	slotsPerAddress = 64
	sharedSlots     = 256
	// sharedSlotThreshold is the number of recent failures after which an address must also
	// take one of the shared slots, for which all repeatedly failing addresses compete.
	sharedSlotThreshold = 3
)

// limiter bounds how many tokens are checked at once, and how often checks may fail.
//
// A check takes its failure slots before it runs. A failed check keeps them for maxDelay, even if
// its client disconnects; any other outcome releases them at once. So the slots bound the rate of
// guesses, and no check waits for them until failures have used them up.
//
// The error response to a failed check is delayed too. A client that waits for that response before
// it retries holds only about one slot per connection. The time for which slots are kept is fixed.
// If that time grew with the duration of the check, it would penalize the clients of a busy gateway.
//
// The failure slots are taken in this order:
//
//  1. A slot of the account, so that guesses at one user leave slots for the address's other users.
//  2. A slot of the address. Users that have authenticated from it before have a separate set,
//     which guesses at other names cannot use up. OAUTHBEARER has separate sets too.
//  3. If the address keeps failing and the user has not authenticated from it before, one of the
//     slots that all such addresses share.
type limiter struct {
	delay, maxDelay time.Duration // sasl.failure_delay and sasl.max_failure_delay
	seed            maphash.Seed
	history         *history                     // recent failures of each address, and accounts that have authenticated
	throttled       *security.ThrottledAddresses // may be nil

	accounts  *slots[account]
	addresses *slots[addressKey]
	shared    *slots[struct{}]

	// The three semaphores above hold the failure slots. The next two hold the running slots, which
	// limit the number of checks that run at once, for each address and in total.
	checksPerAddress *slots[netip.Addr]
	checks           security.Semaphore // a plain semaphore: Take acquires, Give releases
}

// addressKey selects one of an address's sets of failure slots: the set for users that have
// authenticated from the address before, or the set for all other users.
//
// OAUTHBEARER has its own two sets. One change at an identity provider makes the tokens of all its
// users fail at once, and their retries would otherwise leave no slot for users with a password.
type addressKey struct {
	source     netip.Addr
	knownUsers bool
	oauth      bool
}

func newLimiter(c Config, throttled *security.ThrottledAddresses) *limiter {
	return &limiter{
		delay: c.FailureDelay, maxDelay: c.MaxFailureDelay,
		seed: maphash.MakeSeed(), history: newHistory(), throttled: throttled,
		accounts:         newSlots[account](slotsPerAccount),
		addresses:        newSlots[addressKey](slotsPerAddress),
		shared:           newSlots[struct{}](sharedSlots),
		checksPerAddress: newSlots[netip.Addr](c.MaxLoginsPerAddress),
		checks:           make(security.Semaphore, c.MaxLogins),
	}
}

// account identifies the user that the first token of an exchange claims from a host.
func (l *limiter) account(host string, m Mechanism, token []byte) account {
	return account{
		source: security.Source(host), // the IP address, or its IPv6 /64
		user:   maphash.String(l.seed, claimedUser(m, token)),
		oauth:  m.Name() == "OAUTHBEARER",
	}
}

// outcome is the result of checking a token. It is undecided if the exchange continues, or if the
// credentials could not be checked.
type outcome uint8

const (
	undecided     outcome = iota
	authenticated         // the credentials were valid
	badGuess              // the attempt counts as a failure
)

// check holds the slots that have been taken for checking one token.
type check struct {
	limiter *limiter
	account account
	// lowDemand is set when the check takes its failure slots, if its address is making few attempts:
	// at most slotsPerAccount checks hold or wait for the address's slots. Such an address is probably
	// a misconfigured client, not an attacker, and gets priority for the shared slots.
	lowDemand                  bool
	failureSlots, runningSlots heldSlots
}

// begin waits until a token may be checked. The caller must call end on the result. If priority is
// true, the check moves ahead in the queues. The caller sets it for a re-authentication, and for
// every token after the first of an authentication. begin fails only if ctx ends.
func (l *limiter) begin(ctx context.Context, a account, priority bool) (*check, error) {
	c := &check{limiter: l, account: a}
	if err := c.acquire(ctx, priority); err != nil {
		c.runningSlots.release()
		c.failureSlots.release()
		return nil, err
	}
	return c, nil
}

// acquire takes the failure slots, unless sasl.failure_delay is 0, and then the running slots.
// Users that have authenticated from the address before get priority for its running slots.
func (c *check) acquire(ctx context.Context, priority bool) error {
	l := c.limiter
	known := l.history.isKnown(c.account)
	if l.delay > 0 {
		if err := c.takeFailureSlots(ctx, known, priorityOf(priority)); err != nil {
			return err
		}
	}
	if _, err := l.checksPerAddress.take(ctx, c.account.source, priorityOf(priority || known), &c.runningSlots); err != nil {
		return err
	}
	return l.checks.Take(ctx)
}

// takeFailureSlots takes the failure slots in the order that [limiter] describes. known means that
// the user has authenticated from this address before.
func (c *check) takeFailureSlots(ctx context.Context, known bool, rank security.Rank) error {
	l, source := c.limiter, c.account.source
	// take waits for a slot and adds it to c.failureSlots. It returns the demand: the number of
	// checks that hold or wait for the slots of that account or address, including this check.
	accountDemand, err := l.accounts.take(ctx, c.account, rank, &c.failureSlots)
	if err != nil {
		return err
	}
	set := addressKey{source: source, knownUsers: known, oauth: c.account.oauth}
	addressDemand, err := l.addresses.take(ctx, set, rank, &c.failureSlots)
	if err != nil {
		return err
	}
	c.lowDemand = max(accountDemand, addressDemand) <= slotsPerAccount
	if !known && l.keepsFailing(source) {
		_, err = l.shared.take(ctx, struct{}{}, priorityOf(c.lowDemand), &c.failureSlots)
	}
	return err
}

// priorityOf returns the queue priority for a check. Here, security.Begun means high priority and
// security.Before normal priority; they are named for their other use, in TLS handshakes.
func priorityOf(priority bool) security.Rank {
	if priority {
		return security.Begun
	}
	return security.Before
}

// end records the outcome of the check and releases its slots. After a wrong guess, the failure
// slots are released only after maxDelay.
func (c *check) end(how outcome) {
	l := c.limiter
	l.checks.Give()
	c.runningSlots.release()
	switch how {
	case badGuess:
		l.history.recordFailure(c.account.source)
		time.AfterFunc(l.maxDelay, c.failureSlots.release)
		return
	case authenticated:
		l.history.recordSuccess(c.account)
	}
	c.failureSlots.release()
}

// keepsFailing reports whether an address has repeatedly failed to authenticate, or to
// complete its TLS handshakes.
func (l *limiter) keepsFailing(source netip.Addr) bool {
	return l.history.recentFailures(source) >= sharedSlotThreshold || l.throttled != nil && l.throttled.Has(source)
}

// failureDelay returns how long the response to a failure from host is delayed. The delay is
// l.delay for the first recent failure, and doubles with each further one, up to l.maxDelay.
func (l *limiter) failureDelay(host string) time.Duration {
	earlierFailures := max(0, l.history.recentFailures(security.Source(host))-1)
	return min(l.delay<<earlierFailures, l.maxDelay)
}

// wait waits for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	return backoff.Sleep(ctx, d)
}
