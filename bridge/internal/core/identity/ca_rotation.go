package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/proto/proof"
)

// A CA rotation has three steps. First, the next CA is generated and trusted, so that agents can be given its pin in
// addition to the current pin. Second, bridges start signing with the next CA. Third, the previous CA is removed.
// Until then its key is kept, so that the second step can be rolled back.
//
// All CAs are stored in one encrypted PEM bundle. The active CA comes first.

// RotationStep is one step of a CA rotation.
type RotationStep string

// The steps of a CA rotation, in order.
const (
	StepPrepare RotationStep = "prepare"
	StepReplace RotationStep = "replace"
	StepFinish  RotationStep = "finish"
)

// StepRollback undoes StepReplace.
const StepRollback RotationStep = "rollback"

const (
	pemStateHeader, pemSinceHeader = "Fairlead-State", "Fairlead-Since"
	caStateNext, caStatePrevious   = "next", "former"
	pemNeverActiveHeader           = "Fairlead-Never-Active"
)

// CAPropagationDelay is the time within which all bridges load a change to the CA.
const CAPropagationDelay = 30 * time.Second

// inactiveCA is a next or previous CA, which is trusted but does not sign.
type inactiveCA struct {
	certificate *x509.Certificate
	// key is nil for a previous CA that cannot be activated again.
	key   *ecdsa.PrivateKey
	state string
	// stateChangedAt is when the CA entered its state.
	stateChangedAt time.Time
	// neverActive is set for a next CA that is known to have issued no certificate.
	neverActive bool
}

// NextPin returns the pin of the next CA, or "" if there is none.
func (a *Authority) NextPin() string { return strings.Join(a.pinsInState(caStateNext), "") }

// PreviousPins returns the pins of the previous CAs that are still trusted.
func (a *Authority) PreviousPins() []string { return a.pinsInState(caStatePrevious) }

func (a *Authority) pinsInState(state string) (pins []string) {
	for _, r := range a.inactiveCAs {
		if r.state == state {
			pins = append(pins, proof.Pin(r.certificate))
		}
	}
	return pins
}

// NextPEM returns the certificate of the next CA, or nil if there is none.
func (a *Authority) NextPEM() []byte {
	if next := a.nextCA(); next != nil {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: next.certificate.Raw})
	}
	return nil
}

// trustedCertificates returns the certificates of the active, next and previous CAs.
func (a *Authority) trustedCertificates() []*x509.Certificate {
	all := []*x509.Certificate{a.certificate}
	for _, r := range a.inactiveCAs {
		all = append(all, r.certificate)
	}
	return all
}

// Equal reports whether a and other have the same CAs in the same states.
func (a *Authority) Equal(other *Authority) bool {
	same := func(r, s inactiveCA) bool {
		return r.state == s.state && r.certificate.Equal(s.certificate) && (r.key == nil) == (s.key == nil) &&
			r.stateChangedAt.Unix() == s.stateChangedAt.Unix()
	}
	return a.certificate.Equal(other.certificate) && slices.EqualFunc(a.inactiveCAs, other.inactiveCAs, same)
}

// parseAuthority parses the PEM bundle that Authority.encode returns.
func parseAuthority(text []byte) (*Authority, error) {
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("cannot load CA from the database: %w", err)
	}
	private, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("the CA in the database has unsupported key type %T", pair.PrivateKey)
	}
	a := &Authority{certificate: pair.Leaf, key: private}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		state := block.Headers[pemStateHeader]
		if state == "" {
			continue
		}
		r := inactiveCA{state: state, neverActive: block.Headers[pemNeverActiveHeader] != ""}
		seconds, err := strconv.ParseInt(block.Headers[pemSinceHeader], 10, 64)
		if err == nil {
			r.stateChangedAt = time.Unix(seconds, 0)
			r.certificate, err = x509.ParseCertificate(block.Bytes)
		}
		if key, _ := pem.Decode(rest); err == nil && key != nil && key.Type == "PRIVATE KEY" {
			r.key, err = parseSigningKey(key.Bytes)
		}
		if err == nil && state == caStateNext && r.key == nil {
			err = errors.New("the private key is missing")
		}
		if err != nil {
			return nil, fmt.Errorf("cannot load CA (%s) from the database: %w", state, err)
		}
		a.inactiveCAs = append(a.inactiveCAs, r)
	}
	return a, nil
}

func parseSigningKey(der []byte) (*ecdsa.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	private, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("unsupported key type %T", key)
	}
	return private, nil
}

// encode returns the unencrypted PEM bundle of all CAs.
func (a *Authority) encode() ([]byte, error) {
	var text bytes.Buffer
	write := func(headers map[string]string, c *x509.Certificate, key *ecdsa.PrivateKey) error {
		if err := pem.Encode(&text, &pem.Block{
			Type:    "CERTIFICATE",
			Headers: headers,
			Bytes:   c.Raw,
		}); err != nil || key == nil {
			return err
		}
		encoded, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return err
		}
		return pem.Encode(&text, &pem.Block{Type: "PRIVATE KEY", Bytes: encoded})
	}
	if err := write(nil, a.certificate, a.key); err != nil {
		return nil, err
	}
	for _, r := range a.inactiveCAs {
		headers := map[string]string{pemStateHeader: r.state, pemSinceHeader: strconv.FormatInt(r.stateChangedAt.Unix(),
			10)}
		if r.neverActive {
			headers[pemNeverActiveHeader] = "true"
		}
		if err := write(headers, r.certificate, r.key); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// ActivatedAt returns when the active CA replaced a previous CA that is still trusted. It returns the zero time if
// there is no such CA.
func (a *Authority) ActivatedAt() (latest time.Time) {
	for _, r := range a.inactiveCAs {
		if r.state == caStatePrevious && r.stateChangedAt.After(latest) {
			latest = r.stateChangedAt
		}
	}
	return latest
}

// nextCA returns the next CA, or nil if there is none.
func (a *Authority) nextCA() *inactiveCA {
	if i := slices.IndexFunc(a.inactiveCAs, func(r inactiveCA) bool { return r.state == caStateNext }); i >= 0 {
		return &a.inactiveCAs[i]
	}
	return nil
}

// rollbackCA returns the most recent previous CA that still has its key, or nil if there is none. Previous CAs are
// stored newest first.
func (a *Authority) rollbackCA() *inactiveCA {
	canActivate := func(r inactiveCA) bool { return r.state == caStatePrevious && r.key != nil }
	if i := slices.IndexFunc(a.inactiveCAs, canActivate); i >= 0 {
		return &a.inactiveCAs[i]
	}
	return nil
}

// RollbackPin returns the pin of the CA that StepRollback would activate, or "" if a rollback is not possible.
func (a *Authority) RollbackPin() string {
	if r := a.rollbackCA(); r != nil {
		return proof.Pin(r.certificate)
	}
	return ""
}

// StandbyCertificates returns the CAs that a rotation step can activate. A client that is set up during a rotation must
// trust them in addition to the active CA.
func (a *Authority) StandbyCertificates() (list []*x509.Certificate) {
	for _, r := range []*inactiveCA{a.nextCA(), a.rollbackCA()} {
		if r != nil {
			list = append(list, r.certificate)
		}
	}
	return list
}

// PendingStep returns the step that continues the current rotation, and the earliest time of that step. The step is
// empty if no rotation is in progress.
func (a *Authority) PendingStep() (step RotationStep, notBefore time.Time) {
	if next := a.nextCA(); next != nil {
		return StepReplace, next.stateChangedAt.Add(CAPropagationDelay)
	}
	if len(a.PreviousPins()) > 0 {
		return StepFinish, a.ActivatedAt().Add(agentCertificateTTL)
	}
	return "", time.Time{}
}
