package certfile

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"time"
)

// Revocations is a file of certificate revocation lists (PEM, one or several, or one in DER), each signed by a CA of a
// pool.
type Revocations struct {
	path    string
	pool    *Pool
	watcher fileWatcher
	set     *revocationSet
}

type revocationSet struct {
	revokedAt  map[certificateID]time.Time
	nextUpdate time.Time
	// strange says which list is not in use, because no CA of cas signed it.
	untrustedErr error
	cas          *x509.CertPool
}

// serial is a certificate as revocation lists name it.
type certificateID struct{ issuer, serialNumber string }

// OpenRevocations reads the file for the first time.
func OpenRevocations(name string, pool *Pool) (*Revocations, error) {
	r := &Revocations{path: name, pool: pool, watcher: fileWatcher{paths: []string{name}}}
	if err := r.watcher.poll(time.Now(), r.load); err != nil {
		return nil, err
	}
	return r, nil
}

// current is the content as the file has it now, or as it had it last.
func (r *Revocations) current() *revocationSet {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	_ = r.pollLocked() // Problem tells
	return r.set
}

// Since tells whether, and since when, a certificate is revoked.
func (r *Revocations) Since(c *x509.Certificate) (since time.Time, revoked bool) {
	since, revoked = r.current().revokedAt[certificateID{string(c.RawIssuer), string(c.SerialNumber.Bytes())}]
	return since, revoked
}

// Version is another value, comparable by ==, whenever other content is in use.
func (r *Revocations) Version() any { return r.current() }

// NextUpdate is by when the first of the lists has to be replaced; zero: none says so.
func (r *Revocations) NextUpdate() time.Time { return r.current().nextUpdate }

// Problem says why the file's present content is not in use; nil if it is.
func (r *Revocations) Problem() error {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	if err := r.pollLocked(); err != nil {
		return err
	}
	return r.set.untrustedErr
}

// looked reads the file if it has changed, or if there are other CAs, which may have signed what was strange. The lock
// is held.
func (r *Revocations) pollLocked() error {
	if r.set != nil && r.set.untrustedErr != nil && r.set.cas != r.pool.Get() {
		r.watcher.loadedInfos = nil
	}
	return r.watcher.pollLocked(time.Now(), r.load)
}

// read takes the lists that the CAs signed, if there are any. What a CA revoked before stays revoked while another list
// has its name.
func (r *Revocations) load() error {
	content, err := readPEM(r.path)
	if err != nil {
		return err
	}
	lists, err := parseRevocationLists(content)
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	value := &revocationSet{revokedAt: map[certificateID]time.Time{}, cas: r.pool.Get()}
	signed := 0
	for _, list := range lists {
		if !r.pool.hasSigned(list) {
			value.untrustedErr = fmt.Errorf("%s: the revocation list issued by %s is not signed by a CA in %s", r.path, list.Issuer,
				r.pool.path)
			if r.set != nil {
				maps.Copy(value.revokedAt, r.set.forIssuer(string(list.RawIssuer)))
			}
			continue
		}
		signed++
		for _, e := range list.RevokedCertificateEntries {
			value.revokedAt[certificateID{string(list.RawIssuer), string(e.SerialNumber.Bytes())}] = e.RevocationTime
		}
		if next := list.NextUpdate; !next.IsZero() && (value.nextUpdate.IsZero() || next.Before(value.nextUpdate)) {
			value.nextUpdate = next
		}
	}
	if signed == 0 {
		return value.untrustedErr
	}
	r.set = value
	return nil
}

// of is what an issuer revoked.
func (v *revocationSet) forIssuer(issuer string) map[certificateID]time.Time {
	all := maps.Clone(v.revokedAt)
	maps.DeleteFunc(all, func(s certificateID, _ time.Time) bool { return s.issuer != issuer })
	return all
}

func parseRevocationLists(content []byte) (lists []*x509.RevocationList, err error) {
	for rest := content; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "X509 CRL" {
			return nil, fmt.Errorf("PEM block %q is not a revocation list (-----BEGIN X509 CRL-----)", block.Type)
		}
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, err
		}
		lists = append(lists, list)
	}
	if len(lists) > 0 {
		return lists, nil
	}
	list, err := x509.ParseRevocationList(content)
	if err != nil {
		return nil, errors.New(
			"no certificate revocation list found in PEM (-----BEGIN X509 CRL-----) or DER format")
	}
	return []*x509.RevocationList{list}, nil
}

// signed tells whether a CA of the file, as it is now, signed the list.
func (p *Pool) hasSigned(list *x509.RevocationList) bool {
	p.watcher.mu.Lock()
	defer p.watcher.mu.Unlock()
	_ = p.watcher.pollLocked(time.Now(), p.load) // Problem tells
	for _, ca := range p.certificates {
		if string(ca.RawSubject) == string(list.RawIssuer) && list.CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}
