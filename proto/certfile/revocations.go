package certfile

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Revocations is a file of certificate revocation lists (CRLs) that is reloaded when it changes. The file holds one or
// more CRLs in PEM format, or one in DER format. Each must be signed by a CA in the pool.
type Revocations struct {
	path        string
	caPool      *Pool
	watcher     fileWatcher
	revocations *revocationSet
}

type revocationSet struct {
	revokedAt  map[certificateID]time.Time
	nextUpdate time.Time
	// untrustedErr describes a CRL that is ignored because none of trustedCAs signed it.
	untrustedErr error
	trustedCAs   *x509.CertPool
}

// certificateID identifies a certificate in a CRL.
type certificateID struct{ issuer, serialNumber string }

// OpenRevocations loads the CRLs in the named file.
func OpenRevocations(name string, pool *Pool) (*Revocations, error) {
	r := &Revocations{path: name, caPool: pool, watcher: fileWatcher{paths: []string{name}}}
	if err := r.watcher.poll(time.Now(), r.load); err != nil {
		return nil, err
	}
	return r, nil
}

// currentRevocations returns the revocations in the file, or the last valid revocations if the file is invalid.
func (r *Revocations) currentRevocations() *revocationSet {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	_ = r.pollLocked() // Ignore the error, which Revocations.Problem reports.
	return r.revocations
}

// Since reports whether a certificate is revoked, and since when.
func (r *Revocations) Since(c *x509.Certificate) (since time.Time, revoked bool) {
	since, revoked = r.currentRevocations().revokedAt[certificateID{string(c.RawIssuer),
		string(c.SerialNumber.Bytes())}]
	return since, revoked
}

// Version returns a comparable value that changes whenever new content is loaded.
func (r *Revocations) Version() any { return r.currentRevocations() }

// NextUpdate returns the earliest next-update time of the CRLs, or zero if none specifies one.
func (r *Revocations) NextUpdate() time.Time { return r.currentRevocations().nextUpdate }

// Problem returns the error that prevents the file's current content from being used, or nil.
func (r *Revocations) Problem() error {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	if err := r.pollLocked(); err != nil {
		return err
	}
	return r.revocations.untrustedErr
}

// pollLocked reloads the file if it has changed. It also reloads if the CAs have changed, because a new CA may have
// signed an untrusted CRL. The caller must hold the watcher's lock.
func (r *Revocations) pollLocked() error {
	if r.revocations != nil && r.revocations.untrustedErr != nil && r.revocations.trustedCAs != r.caPool.Get() {
		r.watcher.loadedInfos = nil
	}
	return r.watcher.pollLocked(time.Now(), r.load)
}

// load reads the CRLs that a trusted CA signed, and fails if there are none. An untrusted CRL is ignored, and the
// revocations that were previously loaded for its issuer stay in effect.
func (r *Revocations) load() error {
	content, err := readPEM(r.path)
	if err != nil {
		return err
	}
	lists, err := parseRevocationLists(content)
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	value := &revocationSet{revokedAt: map[certificateID]time.Time{}, trustedCAs: r.caPool.Get()}
	signed := 0
	for _, list := range lists {
		if !r.caPool.hasSigned(list) {
			value.untrustedErr = fmt.Errorf("%s: the revocation list issued by %s is not signed by a CA in %s", r.path, list.Issuer,
				r.caPool.path)
			if r.revocations != nil {
				maps.Copy(value.revokedAt, r.revocations.forIssuer(string(list.RawIssuer)))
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
	r.revocations = value
	return nil
}

// forIssuer returns the revocations by one issuer.
func (v *revocationSet) forIssuer(issuer string) map[certificateID]time.Time {
	all := maps.Clone(v.revokedAt)
	maps.DeleteFunc(all, func(s certificateID, _ time.Time) bool { return s.issuer != issuer })
	return all
}

func parseRevocationLists(content []byte) (lists []*x509.RevocationList, err error) {
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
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

// hasSigned reports whether one of the pool's current CAs signed the list.
func (p *Pool) hasSigned(list *x509.RevocationList) bool {
	p.watcher.mu.Lock()
	defer p.watcher.mu.Unlock()
	_ = p.watcher.pollLocked(time.Now(), p.load) // Ignore the error, which Pool.Problem reports.
	return slices.ContainsFunc(p.certificates, func(ca *x509.Certificate) bool {
		return string(ca.RawSubject) == string(list.RawIssuer) && list.CheckSignatureFrom(ca) == nil
	})
}
