package ssl

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"
)

// Authority describes a certificate authority (CA) that verifies client
// certificates. Once it expires, the certificates that it issued are rejected.
type Authority struct {
	Subject string
	Ends    time.Time // when it expires
}

// readClientCAs parses the content of the client CA file into m, which holds a listener's
// parsed TLS files. Every certificate in the file is trusted. m.clientCAs, the list for expiry
// warnings, is sorted by expiry and omits a certificate whose renewal is also in the file.
func (m *material) readClientCAs(file setting, content []byte, now time.Time) error {
	all, err := certificates(file, content)
	if err != nil {
		return err
	}
	m.clientPool = x509.NewCertPool()
	for _, cert := range all {
		m.clientPool.AddCert(cert)
		if !slices.ContainsFunc(all, func(other *x509.Certificate) bool { return renews(other, cert, now) }) {
			m.clientCAs = append(m.clientCAs, Authority{cert.Subject.String(), cert.NotAfter})
		}
	}
	slices.SortStableFunc(m.clientCAs, func(a, b Authority) int { return a.Ends.Compare(b.Ends) })
	return nil
}

// renews reports whether next is a renewal of old: it has the same subject and
// key, expires later, and is already valid or becomes valid before old expires.
// The certificates that old issued then stay valid.
func renews(next, old *x509.Certificate, now time.Time) bool {
	gap := next.NotBefore.After(old.NotAfter) && next.NotBefore.After(now)
	return next.NotAfter.After(old.NotAfter) && !gap && bytes.Equal(next.RawSubject, old.RawSubject) &&
		bytes.Equal(next.RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo)
}

// countExpired returns the number of expired client CAs. They are first in
// m.clientCAs.
func (m *material) countExpired(now time.Time) int {
	n := slices.IndexFunc(m.clientCAs, func(a Authority) bool { return !now.After(a.Ends) })
	if n < 0 {
		return len(m.clientCAs)
	}
	return n
}

// nextToExpire returns the next client CA to expire, or the last one if all have
// expired. There must be at least one.
func (m *material) nextToExpire(now time.Time) Authority {
	return m.clientCAs[min(m.countExpired(now), len(m.clientCAs)-1)]
}
