package identity

import (
	"bytes"
	"context"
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

// Another authority takes the place of the one in use in three steps. First it is only known, so that agents can be
// given its pin beside the present one, and bridges believe what it has signed. Then bridges use it. At last the former
// one is forgotten. All are in one sealed text, the one in use first: a release that knows of no others reads that one.

// Step is what becomes of an authority.
type Step string

// The steps, in their order.
const (
	StepPrepare Step = "prepare"
	StepReplace Step = "replace"
	StepFinish  Step = "finish"
)

const (
	stateHeader, sinceHeader = "Fairlead-State", "Fairlead-Since"
	stateNext, stateFormer   = "next", "former"
	// learned is how long all bridges may take to read what one of them has written.
	learned = 30 * time.Second
)

// relative is an authority that is not in use, yet or any more.
type relative struct {
	certificate *x509.Certificate
	// key is nil for a former one, which signs nothing more.
	key   *ecdsa.PrivateKey
	state string
	// since is when it got its state.
	since time.Time
}

// NextPin is that of the authority to come; "": there is none. FormerPins are those that are still believed.
func (a *Authority) NextPin() string { return strings.Join(a.pins(stateNext), "") }

// FormerPins are described at NextPin.
func (a *Authority) FormerPins() []string { return a.pins(stateFormer) }

func (a *Authority) pins(state string) (pins []string) {
	for _, r := range a.relatives {
		if r.state == state {
			pins = append(pins, proof.Pin(r.certificate))
		}
	}
	return pins
}

// NextPEM is the certificate of the authority to come; nil: there is none.
func (a *Authority) NextPEM() []byte {
	for _, r := range a.relatives {
		if r.state == stateNext {
			return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.certificate.Raw})
		}
	}
	return nil
}

// known are the certificates of all authorities whose signatures count.
func (a *Authority) known() []*x509.Certificate {
	all := []*x509.Certificate{a.certificate}
	for _, r := range a.relatives {
		all = append(all, r.certificate)
	}
	return all
}

// Equal tells whether two are the same in each respect.
func (a *Authority) Equal(other *Authority) bool {
	same := func(r, s relative) bool { return r.state == s.state && r.certificate.Equal(s.certificate) }
	return a.certificate.Equal(other.certificate) && slices.EqualFunc(a.relatives, other.relatives, same)
}

// parseAuthority reads what encode writes.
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
		state := block.Headers[stateHeader]
		if state == "" {
			continue
		}
		r := relative{state: state}
		seconds, err := strconv.ParseInt(block.Headers[sinceHeader], 10, 64)
		if err == nil {
			r.since = time.Unix(seconds, 0)
			r.certificate, err = x509.ParseCertificate(block.Bytes)
		}
		if err == nil && state == stateNext {
			if block, rest = pem.Decode(rest); block != nil {
				r.key, err = signingKey(block.Bytes)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("cannot load CA (%s) from the database: %w", state, err)
		}
		a.relatives = append(a.relatives, r)
	}
	return a, nil
}

func signingKey(der []byte) (*ecdsa.PrivateKey, error) {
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

// encode is the text that is sealed.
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
	for _, r := range a.relatives {
		headers := map[string]string{stateHeader: r.state, sinceHeader: strconv.FormatInt(r.since.Unix(), 10)}
		if err := write(headers, r.certificate, r.key); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// after is the authority after a step; ErrNotYet if something has to happen before.
func (a *Authority) after(step Step, now time.Time) (*Authority, error) {
	next := &Authority{certificate: a.certificate, key: a.key}
	var coming *relative
	for i, r := range a.relatives {
		if r.state == stateNext {
			coming = &a.relatives[i]
		}
	}
	switch step {
	case StepPrepare:
		if coming != nil {
			return a, nil
		}
		made, err := newAuthority(now)
		if err != nil {
			return nil, err
		}
		next.relatives = append(append(next.relatives, a.relatives...), relative{made.certificate, made.key, stateNext,
			now})
		return next, nil
	case StepReplace:
		switch {
		case coming == nil:
			return nil, fmt.Errorf(`%w: there is no next CA; run "fairlead ca generate" and give the new pin to every agent`, ErrSuccession)
		case now.Sub(coming.since) < learned:
			return nil, fmt.Errorf(
				"%w: some bridges may not have loaded the next CA; make sure that every agent has the new pin, and try again in 30 seconds", ErrSuccession)
		}
		next.certificate, next.key = coming.certificate, coming.key
		next.relatives = []relative{{certificate: a.certificate, state: stateFormer, since: now}}
		for _, r := range a.relatives {
			if r.state == stateFormer {
				next.relatives = append(next.relatives, r)
			}
		}
		return next, nil
	case StepFinish:
		if coming != nil && len(a.FormerPins()) == 0 {
			return nil, fmt.Errorf(`%w: the next CA is not active; run "fairlead ca activate" first`,
				ErrSuccession)
		}
		for _, r := range a.relatives {
			if r.state == stateNext {
				next.relatives = append(next.relatives, r)
			} else if left := agentLife - now.Sub(r.since); left > 0 {
				return nil, fmt.Errorf(
					"%w: agent certificates from the previous CA may be valid for another %s; try again after that time (agents renew their certificates automatically)",
					ErrSuccession, left.Round(time.Minute))
			}
		}
		return next, nil
	}
	return nil, fmt.Errorf("invalid step %q: must be one of %s, %s, %s", step, StepPrepare, StepReplace, StepFinish)
}

// Since is when the authority in use took the place of another one that is still believed; zero: there is none.
func (a *Authority) Since() (latest time.Time) {
	for _, r := range a.relatives {
		if r.state == stateFormer && r.since.After(latest) {
			latest = r.since
		}
	}
	return latest
}

// Succeed does a step of the succession, and returns what bridges have from now on. It may be repeated.
func Succeed(ctx context.Context, secrets interface {
	Secrets
	ReplaceSecret(ctx context.Context, name string, before, sealed []byte) (done bool, err error)
}, key *Key, step Step, now time.Time) (*Authority, error) {
	before, found, err := secrets.Secret(ctx, authoritySecret)
	if err != nil || !found {
		return nil, errors.Join(err, ErrUnavailable)
	}
	text, err := key.Open(authoritySecret, before)
	if err != nil {
		return nil, err
	}
	present, err := parseAuthority(text)
	if err != nil {
		return nil, err
	}
	next, err := present.after(step, now)
	if err != nil || next == present {
		return next, err
	}
	if text, err = next.encode(); err != nil {
		return nil, err
	}
	sealed, err := key.Seal(authoritySecret, text)
	if err != nil {
		return nil, err
	}
	done, err := secrets.ReplaceSecret(ctx, authoritySecret, before, sealed)
	if err == nil && !done {
		err = fmt.Errorf("%w: the CA was modified concurrently; try again", ErrSuccession)
	}
	return next, err
}
