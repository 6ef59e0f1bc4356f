package accounts_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// phaseFixture runs single phases of returns, with a fault proxy in front of the database.
type phaseFixture struct {
	*returnFixture

	registry *accounts.Registry
	proxy    *storetest.FaultProxy
	store    *store.Store
	cache    *fakeCache
}

func newPhaseFixture(t *testing.T, f *returnFixture) *phaseFixture {
	p := &phaseFixture{returnFixture: f, proxy: f.NewFaultProxy(t), store: f.Open(t), cache: &fakeCache{}}
	p.registry = newIdleRegistry(t, p.proxy.DB, "b", accounts.Options{Cache: p.cache, DrainPeriod: time.Nanosecond})
	p.registry.FakeConfirmation(func(context.Context) error { return nil })
	return p
}

// phaseCase is a phase of a return, and what the phase does without a failure.
type phaseCase struct {
	ret                  store.AccountReturn
	hasBuiltIn, isVacant bool
	wantPhase            store.ReturnPhase
	wantCacheStep        string
}

// prepare creates a new account whose return is in the phase of c.
func (p *phaseFixture) prepare(t *testing.T, name string, c phaseCase) store.AccountReturn {
	t.Helper()
	p.proxy.InjectFault(0, storetest.Fault{})
	p.cache.lastReturnStep = ""
	if !c.isVacant {
		declare(t, p.registry, operatorAgent, name)
	}
	if c.hasBuiltIn {
		must.NoError(t, p.store.AddReservations(t.Context(), []store.ReservationKey{{Name: name}},
			builtin.ReasonMigrated))
		p.Exec(t, `INSERT INTO accounts VALUES (?, 'kubernetes', '{}', 1)`, name)
	}
	_, _, err := p.store.Attach(t.Context(), name, "", 0)
	must.NoError(t, err)
	ret := c.ret
	ret.Account = name
	p.Exec(t, "INSERT INTO fairlead_return VALUES (?, ?, ?, ?, ?)", name, string(ret.Cause), string(ret.Phase),
		string(ret.Outcome), ret.Since)
	return ret
}

func (p *phaseFixture) phaseOf(t *testing.T, name string) store.ReturnPhase {
	return store.ReturnPhase(strings.Join(p.QueryStrings(t, "SELECT phase FROM fairlead_return WHERE account = ?",
		name), ""))
}

// testReturnPhases also fails the cache and each statement of each phase in turn. The phase must then be retried.
func testReturnPhases(t *testing.T, f *returnFixture) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	p, now := newPhaseFixture(t, f), time.Now().UnixMilli()
	in := func(phase store.ReturnPhase, outcome store.ReturnOutcome, since int64) store.AccountReturn {
		return store.AccountReturn{Cause: store.CauseExplicitReturn, Phase: phase, Outcome: outcome, Since: since}
	}
	for name, c := range map[string]phaseCase{
		"prepare": {ret: in(store.PhasePreparing, "", now), hasBuiltIn: true,
			wantPhase: store.PhaseSwitching, wantCacheStep: "RetainRows"},
		"skip":    {ret: in(store.PhasePreparing, "", now), wantPhase: store.PhaseDraining},
		"confirm": {ret: in(store.PhaseSwitching, "", now), hasBuiltIn: true, wantPhase: store.PhaseDraining},
		"drain": {ret: in(store.PhaseDraining, store.ReturnConfirmed, now), hasBuiltIn: true,
			wantPhase: store.PhaseSweeping},
		"configured": {ret: store.AccountReturn{Cause: store.CauseDynamicRemoval, Phase: store.PhaseDraining}},
		"first-poll": {ret: in(store.PhaseSweeping, store.ReturnConfirmed, now), isVacant: true,
			wantPhase: store.PhaseSweeping, wantCacheStep: "SweepRetainedRows"},
		"sweep": {ret: in(store.PhaseSweeping, store.ReturnPolled, now), isVacant: true,
			wantPhase: store.PhaseDone, wantCacheStep: "SweepRetainedRows"},
		"never-polled": {ret: in(store.PhaseSweeping, store.ReturnConfirmed, 1), isVacant: true,
			wantPhase: store.PhaseDone, wantCacheStep: "DeleteRetainedRows"},
		"delete": {ret: in(store.PhaseSweeping, store.ReturnWithoutBuiltIn, now), isVacant: true,
			wantPhase: store.PhaseDone, wantCacheStep: "DeleteAllRows"},
		"sweep-declared":  {ret: in(store.PhaseSweeping, store.ReturnConfirmed, now), wantPhase: store.PhaseDone},
		"delete-declared": {ret: in(store.PhaseSweeping, store.ReturnWithoutBuiltIn, now), wantPhase: store.PhaseDone},
	} {
		ret := p.prepare(t, name, c)
		if c.wantCacheStep != "" {
			p.cache.returnErr = io.EOF
			if err := p.registry.RunPhase(t.Context(), ret); !errors.Is(err, io.EOF) {
				t.Errorf("%s: got %v, want the cache's error", name, err)
			}
			p.cache.returnErr = nil
		}
		for position := 1; ; position++ {
			p.proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
			err := p.registry.RunPhase(t.Context(), ret)
			statements := p.proxy.Statements()
			if position > len(statements) {
				must.NoError(t, err)
				break
			}
			if err == nil || p.phaseOf(t, name) != ret.Phase {
				t.Fatalf("%s: the phase ended (%v) although %.100q failed", name, err, statements[position-1])
			}
		}
		if phase := p.phaseOf(t, name); phase != c.wantPhase || p.cache.lastReturnStep != c.wantCacheStep {
			t.Errorf("%s: got phase %q after %q, want %q after %q", name, phase, p.cache.lastReturnStep,
				c.wantPhase, c.wantCacheStep)
		}
	}
}
