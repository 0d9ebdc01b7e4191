package ssl

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/filewatch"
)

const (
	// settle is how long the files must be unchanged before they are reloaded,
	// because a certificate and its key are replaced one after the other.
	settle = 250 * time.Millisecond
	// remindEvery is the interval between warnings about a certificate that is
	// about to expire.
	remindEvery = 24 * time.Hour
)

// source watches files and holds their current content: either a certificate
// with its key, or client CAs. Listeners with the same files share a source, so
// that a change is logged once.
type source struct {
	files
	served  string // the listeners' certificate file, which labels the metrics
	current atomic.Pointer[material]

	log     *zap.Logger
	metrics *metrics
	warning time.Duration // how long before an expiry the warnings begin

	users int // number of listeners; guarded by Protocols.mu
	watch *filewatch.Watch

	failing  bool     // the files on disk are unusable
	refused  [32]byte // hash of the last content that was logged as invalid
	broken   string   // the last read error that was logged
	reminded time.Time
	over     int // number of client CAs whose expiry has been logged
}

// openSource loads the files and starts watching them.
func openSource(served string, f files, c Config, log *zap.Logger, m *metrics) (*source, error) {
	log = log.With(zap.String("certificate", served))
	if f.clientCA.value != "" {
		log = log.With(zap.String("client_ca", f.clientCA.value))
	}
	s := &source{files: f, served: served, log: log, metrics: m, warning: c.ExpiryWarning,
		watch: filewatch.New(f.certificate.value, f.key.value, f.clientCA.value)}
	if err := s.start(time.Now()); err != nil {
		s.watch.Stop()
		return nil, err
	}
	s.watch.Start(settle, s.log, s.poll)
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
	s.remind(now)
	return nil
}

func (s *source) close() {
	s.watch.Stop()
	s.metrics.forget(s)
}

// poll reloads the files if they have changed, and warns about expiry.
func (s *source) poll(now time.Time) {
	s.reload(now)
	s.remind(now)
}

// reload reads the files, and switches to their content if it is new and valid.
func (s *source) reload(now time.Time) {
	content, err := s.read()
	if err != nil {
		if s.broken != err.Error() {
			s.broken = err.Error()
			s.refuse(err)
		}
		return
	}
	s.broken = ""
	sum := content.sum()
	switch sum {
	case s.current.Load().sum:
		s.refused = [32]byte{}
		if s.failing {
			s.failing = false
			s.metrics.failed(s, false)
			s.log.Info("TLS files are valid again and match those in use")
		}
		return
	case s.refused:
		// Files that were worse than those in use get another chance once these have expired.
		if !now.After(s.current.Load().ends) {
			return
		}
	}
	next, err := s.parse(content, now)
	if err == nil {
		err = s.current.Load().checkReplacement(s.certificate, next, now)
	}
	if err != nil {
		if s.refused != sum { // not logged yet
			s.refused = sum
			s.refuse(err)
		}
		return
	}
	s.failing, s.refused, s.reminded, s.over = false, [32]byte{}, time.Time{}, 0
	s.use(next)
	s.metrics.reloaded(s, true)
	expires := zap.Skip()
	if !next.ends.IsZero() {
		expires = zap.Time("expires", next.ends)
	}
	s.log.Info("TLS files reloaded", expires)
}

func (s *source) refuse(why error) {
	s.failing = true
	s.metrics.failed(s, true)
	s.metrics.reloaded(s, false)
	s.log.Warn("cannot reload the changed TLS files; the previous ones stay in use", zap.Error(why))
}

func (s *source) use(m *material) {
	s.current.Store(m)
	s.metrics.inUse(s, m.ends)
	for _, warning := range m.warnings {
		s.log.Warn(warning)
	}
}

// remind warns about certificates that have expired or will soon.
func (s *source) remind(now time.Time) {
	if m := s.current.Load(); len(m.authorities) > 0 {
		s.remindOfAuthorities(m, now)
	}
	s.remindOfCertificate(s.current.Load().ends, now)
}

// remindOfAuthorities warns about client CAs: once when one has expired, and
// daily when the next one expires soon.
func (s *source) remindOfAuthorities(m *material, now time.Time) {
	next := m.nextToEnd(now)
	s.metrics.authority(s, next.Ends)
	over := m.expired(now)
	if over > s.over {
		s.over = over
		first := m.authorities[0]
		s.log.Warn(fmt.Sprintf("%s: %d of %d client CA certificates have expired (first: %s, at %s); client certificates that they issued are rejected",
			s.clientCA.value, over, len(m.authorities), first.Subject, first.Ends.UTC().Format(time.RFC3339)))
	}
	if over == len(m.authorities) || next.Ends.Sub(now) > s.warning || now.Sub(s.reminded) < remindEvery {
		return
	}
	s.reminded = now
	s.log.Warn("a client CA certificate expires soon, after which client certificates that it issued are rejected; add the renewed CA certificate to the file",
		zap.String("authority", next.Subject), zap.Time("expires", next.Ends))
}

// remindOfCertificate warns about the listener's certificate. ends is zero if
// the source has none.
func (s *source) remindOfCertificate(ends, now time.Time) {
	if left := ends.Sub(now); ends.IsZero() || left > s.warning || now.Sub(s.reminded) < remindEvery {
		return
	}
	s.reminded = now
	if now.After(ends) {
		s.log.Warn("the TLS certificate has expired and clients reject it; replace the file", zap.Time("expired", ends))
		return
	}
	s.log.Warn("the TLS certificate expires soon; replace the file", zap.Time("expires", ends))
}
