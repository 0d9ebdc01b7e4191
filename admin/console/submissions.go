package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A browser posts a form again after a double click, a reload or the back button. So each form has a token, and the
// console remembers what has become of it. A repeated post performs nothing, and gets the result of the first.
//
// A token begins with the time at which it was issued. The console refuses one that is older than its memory, because
// that form may have been sent before a restart. The console does not remember the tokens that it issues. Pages
// therefore use no memory, and another gateway behind the same proxy accepts the form too.

// maxSubmissions is how many submitted forms the console remembers.
const maxSubmissions = 10_000

var (
	errFormUsed    = errors.New("this form was already sent with other values, so nothing was done; to use these values too, send it again")
	errFormExpired = errors.New("this form is from before a restart, or too old, so nothing was done; unless you have sent it before, send it again")
)

// result is how an action has ended: with the URL that shows its success, or with a problem.
type result struct {
	location string
	problem  error
}

// refused reports whether the action is known to have failed.
func (r result) refused() bool { return r.problem != nil && !isUncertain(r.problem) }

type digest [sha256.Size]byte

func digestOf(parts ...string) digest { return sha256.Sum256(fmt.Appendf(nil, "%q", parts)) }

// submission is the first post of a form.
type submission struct {
	content digest
	at      time.Time
	ended   chan struct{}
	result  result // valid once ended is closed
}

func (s *submission) wasRefused() bool {
	select {
	case <-s.ended:
		return s.result.refused()
	default:
		return false
	}
}

// submissions lets each form work once.
type submissions struct {
	mu      sync.Mutex
	byToken map[digest]*submission
	order   []digest // the oldest first
	// since is the time, in Unix nanoseconds, from which on all submissions are remembered.
	since int64
}

func newSubmissions() *submissions {
	return &submissions{byToken: map[digest]*submission{}, since: time.Now().UnixNano()}
}

// newToken returns the token for a form that is about to be shown.
func (s *submissions) newToken() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d-%s", max(time.Now().UnixNano(), s.since), rand.Text()) // the clock may have been set back
}

// once calls perform, unless the token has been used. If it was used for the same content, once waits for that
// result, and reports it as repeated. A form that was refused may be corrected and sent with the same token.
func (s *submissions) once(ctx context.Context, token string, content digest, perform func() result) (_ result, repeated bool) {
	first, repeated, err := s.admit(token, content)
	if err != nil {
		return result{problem: err}, false
	}
	if !repeated {
		defer close(first.ended)
		first.result = result{problem: errNoResult} // in case perform panics
		first.result = perform()
		return first.result, false
	}
	select {
	case <-first.ended:
		return first.result, true
	case <-ctx.Done():
		return result{problem: ctx.Err()}, true
	}
}

// admit returns the submission that a post repeats, or else records a new one.
func (s *submissions) admit(token string, content digest) (_ *submission, repeated bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := digestOf(token)
	earlier := s.byToken[key]
	switch {
	case earlier == nil && issuedAt(token) < s.since:
		return nil, false, errFormExpired
	case earlier == nil:
		s.order = append(s.order, key)
	case earlier.content == content:
		return earlier, true, nil
	case !earlier.wasRefused():
		return nil, false, errFormUsed
	}
	added := &submission{content: content, at: time.Now(), ended: make(chan struct{})}
	s.byToken[key] = added
	if len(s.order) > maxSubmissions {
		s.forgetOldest()
	}
	return added, false, nil
}

func (s *submissions) forgetOldest() {
	oldest := s.order[0]
	s.since = max(s.since, s.byToken[oldest].at.UnixNano()) + 1
	s.order = s.order[1:]
	delete(s.byToken, oldest)
}

// issuedAt returns the time in a token, or 0 if it has none.
func issuedAt(token string) int64 {
	digits, _, _ := strings.Cut(token, "-")
	at, _ := strconv.ParseInt(digits, 10, 64)
	return at
}
