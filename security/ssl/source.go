package ssl

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/filewatch"
)

const (
	// reloadDelay is how long the files must be unchanged before they are reloaded,
	// because a certificate and its key are replaced one after the other.
	reloadDelay = 250 * time.Millisecond
	// expiryWarningInterval is the interval between warnings about a certificate that is
	// about to expire.
	expiryWarningInterval = 24 * time.Hour
)

// source watches files and holds their current content: either a certificate
// with its key, or client CAs. Listeners with the same files share a source, so
// that a change is logged once.
type source struct {
	files
	certFile string                   // the listeners' certificate file, which labels the metrics
	current  atomic.Pointer[material] // the parsed content in use

	log        *zap.Logger
	metrics    *metrics
	warnBefore time.Duration // how long before an expiry the warnings begin

	listeners int // number of listeners that use the source; guarded by Protocols.mu
	watch     *filewatch.Watch

	failing       bool      // the files on disk are unusable
	invalidSum    [32]byte  // hash of the last content that was logged as invalid
	lastReadError string    // the last read error that was logged
	warnedAt      time.Time // when the last daily expiry warning was logged
	expiredCAs    int       // number of client CAs whose expiry has been logged
}

// openSource loads the files and starts watching them. f.certificate.value, f.key.value and
// f.clientCA.value are their paths. A path is empty if the source has no such file.
func openSource(certFile string, f files, c Config, log *zap.Logger, m *metrics) (*source, error) {
	log = log.With(zap.String("certificate", certFile))
	if f.clientCA.value != "" {
		log = log.With(zap.String("client_ca", f.clientCA.value))
	}
	s := &source{files: f, certFile: certFile, log: log, metrics: m, warnBefore: c.ExpiryWarning,
		watch: filewatch.New(f.certificate.value, f.key.value, f.clientCA.value)}
	if err := s.start(time.Now()); err != nil {
		s.watch.Stop()
		return nil, err
	}
	s.watch.Start(reloadDelay, s.log, s.poll)
	return s, nil
}

// start loads the files for the first time.
func (s *source) start(now time.Time) error {
	content, err := s.read()
	if err != nil {
		return err
	}
	first, err := s.parse(content, now)
	if err != nil {
		return err
	}
	s.use(first)
	s.warnAboutExpiry(now)
	return nil
}

func (s *source) close() {
	s.watch.Stop()
	s.metrics.forget(s)
}

// poll reloads the files if they have changed, and warns about expiry.
func (s *source) poll(now time.Time) {
	s.reload(now)
	s.warnAboutExpiry(now)
}

// reload reads the files, and switches to their content if it is new and valid.
func (s *source) reload(now time.Time) {
	content, err := s.read()
	if err != nil {
		if s.lastReadError != err.Error() {
			s.lastReadError = err.Error()
			s.reloadFailed(err)
		}
		return
	}
	s.lastReadError = ""
	// Compare the hash with those of the content in use and of the last content that was rejected.
	sum := content.sum()
	switch sum {
	case s.current.Load().sum:
		s.invalidSum = [32]byte{}
		if s.failing {
			s.failing = false
			s.metrics.setFailing(s, false)
			s.log.Info("TLS files are valid again and match those in use")
		}
		return
	case s.invalidSum:
		// This content has been rejected before. Try it again only if the certificate in use has
		// expired, because checkReplacement below then no longer objects to it.
		if !now.After(s.current.Load().expiry) {
			return
		}
	}
	next, err := s.parse(content, now)
	if err == nil {
		// Keep a working certificate if the new chain has an expired CA certificate that clients
		// probably need to verify it.
		err = s.current.Load().checkReplacement(s.certificate, next, now)
	}
	if err != nil {
		if s.invalidSum != sum { // not logged yet
			s.invalidSum = sum
			s.reloadFailed(err)
		}
		return
	}
	s.failing, s.invalidSum, s.warnedAt, s.expiredCAs = false, [32]byte{}, time.Time{}, 0
	s.use(next)
	s.metrics.countReload(s, true) // a successful reload
	expires := zap.Skip()
	if !next.expiry.IsZero() {
		expires = zap.Time("expires", next.expiry)
	}
	s.log.Info("TLS files reloaded", expires)
}

func (s *source) reloadFailed(err error) {
	s.failing = true
	s.metrics.setFailing(s, true)
	s.metrics.countReload(s, false) // a failed reload
	s.log.Warn("cannot reload the changed TLS files; the previous ones stay in use", zap.Error(err))
}

// use makes m the content that new connections use, and logs the warnings from parsing it.
func (s *source) use(m *material) {
	s.current.Store(m)
	s.metrics.setExpiry(s, m.expiry)
	for _, warning := range m.warnings {
		s.log.Warn(warning)
	}
}

// warnAboutExpiry warns about certificates that have expired or will soon.
func (s *source) warnAboutExpiry(now time.Time) {
	if m := s.current.Load(); len(m.clientCAs) > 0 {
		s.warnAboutCAExpiry(m, now)
	}
	s.warnAboutCertificateExpiry(s.current.Load().expiry, now)
}

// warnAboutCAExpiry warns about client CAs: once when one has expired, and
// daily when the next one expires soon.
func (s *source) warnAboutCAExpiry(m *material, now time.Time) {
	next := m.nextToExpire(now) // next.Ends is its expiry time
	s.metrics.setCAExpiry(s, next.Ends)
	expired := m.countExpired(now)
	if expired > s.expiredCAs {
		s.expiredCAs = expired
		first := m.clientCAs[0]
		s.log.Warn(fmt.Sprintf("%s: %d of %d client CA certificates have expired (first: %s, at %s); client certificates that they issued are rejected",
			s.clientCA.value, expired, len(m.clientCAs), first.Subject, first.Ends.UTC().Format(time.RFC3339)))
	}
	if expired == len(m.clientCAs) || next.Ends.Sub(now) > s.warnBefore || now.Sub(s.warnedAt) < expiryWarningInterval {
		return
	}
	s.warnedAt = now
	s.log.Warn("a client CA certificate expires soon, after which client certificates that it issued are rejected; add the renewed CA certificate to the file",
		zap.String("authority", next.Subject), zap.Time("expires", next.Ends))
}

// warnAboutCertificateExpiry warns about the listener's certificate. expiry is zero if
// the source has none.
func (s *source) warnAboutCertificateExpiry(expiry, now time.Time) {
	if remaining := expiry.Sub(now); expiry.IsZero() || remaining > s.warnBefore || now.Sub(s.warnedAt) < expiryWarningInterval {
		return
	}
	s.warnedAt = now
	if now.After(expiry) {
		s.log.Warn("the TLS certificate has expired and clients reject it; replace the file", zap.Time("expired", expiry))
		return
	}
	s.log.Warn("the TLS certificate expires soon; replace the file", zap.Time("expires", expiry))
}
