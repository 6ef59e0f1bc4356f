package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// RotateAuthority performs one step of a CA rotation, stores the result and returns it. If the step changes the CAs,
// RotateAuthority first calls check with the stored CAs, and stores nothing if check returns an error.
func RotateAuthority(ctx context.Context, secrets interface {
	SecretStore
	ReplaceSecret(ctx context.Context, name string, before, ciphertext []byte) (done bool, err error)
}, key *Keyring, step RotationStep, now time.Time, check func(current *Authority) error) (*Authority, error) {
	before, found, err := secrets.EncryptedSecret(ctx, authoritySecretName)
	if err != nil || !found {
		return nil, errors.Join(err, ErrUnavailable)
	}
	current, err := decryptAuthority(key, before)
	if err != nil {
		return nil, err
	}
	next, err := current.applyRotationStep(step, now)
	if err != nil || next.Equal(current) {
		return next, err
	}
	if err := check(current); err != nil {
		return nil, err
	}
	text, err := next.encode()
	if err != nil {
		return nil, err
	}
	ciphertext, err := key.Encrypt(authoritySecretName, text)
	if err != nil {
		return nil, err
	}
	done, err := secrets.ReplaceSecret(ctx, authoritySecretName, before, ciphertext)
	if err == nil && !done {
		err = fmt.Errorf("%w: the CA was modified concurrently; try again", ErrCARotationBlocked)
	}
	return next, err
}

// applyRotationStep returns the authority that results from a rotation step. It returns ErrCARotationBlocked if a
// precondition is not met.
func (a *Authority) applyRotationStep(step RotationStep, now time.Time) (*Authority, error) {
	switch step {
	case StepPrepare:
		return a.generateNext(now)
	case StepReplace:
		return a.activateNext(now)
	case StepRollback:
		return a.rollBack(now)
	case StepFinish:
		return a.retirePrevious(now)
	}
	return nil, fmt.Errorf("invalid step %q: must be one of %s, %s, %s, %s", step, StepPrepare, StepReplace,
		StepRollback, StepFinish)
}

// inactiveCAsExcept returns a copy of the inactive CAs without the CAs in a state.
func (a *Authority) inactiveCAsExcept(state string) []inactiveCA {
	return slices.DeleteFunc(slices.Clone(a.inactiveCAs), func(r inactiveCA) bool { return r.state == state })
}

// deactivate returns the active CA as an inactive CA in a state.
func (a *Authority) deactivate(state string, now time.Time) inactiveCA {
	return inactiveCA{certificate: a.certificate, key: a.key, state: state, stateChangedAt: now}
}

func (a *Authority) generateNext(now time.Time) (*Authority, error) {
	if a.nextCA() != nil {
		return a, nil
	}
	created, err := newAuthority(now)
	if err != nil {
		return nil, err
	}
	inactive := append(slices.Clone(a.inactiveCAs),
		inactiveCA{certificate: created.certificate, key: created.key, state: caStateNext, stateChangedAt: now,
			neverActive: true})
	return &Authority{a.certificate, a.key, inactive}, nil
}

func (a *Authority) activateNext(now time.Time) (*Authority, error) {
	next := a.nextCA()
	switch {
	case next == nil:
		return nil, fmt.Errorf(`%w: there is no next CA; run "fairlead ca generate" and give the new pin to every agent`,
			ErrCARotationBlocked)
	case now.Sub(next.stateChangedAt) < CAPropagationDelay:
		return nil, fmt.Errorf("%w: some bridges may not have loaded the next CA; "+
			"make sure that every agent has the new pin, and try again in 30 seconds", ErrCARotationBlocked)
	}
	inactive := append([]inactiveCA{a.deactivate(caStatePrevious, now)}, a.inactiveCAsExcept(caStateNext)...)
	return &Authority{next.certificate, next.key, inactive}, nil
}

// rollBack activates the previous CA again. The active CA becomes the next CA, so the certificates that it has issued
// stay valid, and it can be activated again.
func (a *Authority) rollBack(now time.Time) (*Authority, error) {
	previous := a.rollbackCA()
	switch {
	case len(a.PreviousPins()) == 0:
		return nil, fmt.Errorf(`%w: there is no previous CA; a rollback is possible only `+
			`between "fairlead ca activate" and "fairlead ca retire"`, ErrCARotationBlocked)
	case previous == nil:
		return nil, fmt.Errorf("%w: the key of the previous CA is no longer stored, for example because that CA "+
			"was already rolled back; give every agent the pin %s instead",
			ErrCARotationBlocked, a.Pin())
	}
	var inactive []inactiveCA
	for _, r := range a.inactiveCAs {
		if r.neverActive {
			continue // The active CA takes its place, and no certificate depends on it.
		}
		if r.state == caStateNext {
			// There can be only one next CA. Keep trusting the displaced CA, because it has issued certificates if it
			// was rolled back earlier.
			r = inactiveCA{certificate: r.certificate, state: caStatePrevious, stateChangedAt: now}
		}
		if r.certificate != previous.certificate {
			inactive = append(inactive, r)
		}
	}
	inactive = append(inactive, a.deactivate(caStateNext, now))
	return &Authority{previous.certificate, previous.key, inactive}, nil
}

func (a *Authority) retirePrevious(now time.Time) (*Authority, error) {
	if len(a.PreviousPins()) == 0 {
		if a.nextCA() != nil {
			return nil, fmt.Errorf(`%w: the next CA is not active; run "fairlead ca activate" first`,
				ErrCARotationBlocked)
		}
		return a, nil
	}
	if remaining := agentCertificateTTL - now.Sub(a.ActivatedAt()); remaining > 0 {
		return nil, fmt.Errorf("%w: agent certificates from the previous CA may be valid for another %s; "+
			"try again after that time (agents renew their certificates automatically)",
			ErrCARotationBlocked, remaining.Round(time.Minute))
	}
	return &Authority{a.certificate, a.key, a.inactiveCAsExcept(caStatePrevious)}, nil
}
