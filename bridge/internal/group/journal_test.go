package group

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// plain seals nothing.
type plain struct{}

func (plain) Seal(_ string, secret []byte) ([]byte, error) { return secret, nil }
func (plain) Open(_ string, sealed []byte) ([]byte, error) { return sealed, nil }

// The world is a journal, too: what the real one does is tested with a database.

func (w *world) BeginGroupChange(_ context.Context, c store.GroupChange) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.journal[c.ID], w.parts[c.ID] = c, map[string]string{}
	return nil
}

func (w *world) SaveGroupChange(_ context.Context, c store.GroupChange) (mine bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if mine = w.journal[c.ID].Owner == c.Owner; mine {
		w.journal[c.ID] = c
	}
	return mine, nil
}

func (w *world) KeepGroupChange(_ context.Context, id, owner string) (mine bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.journal[id].Owner == owner, nil
}

func (w *world) TakeGroupChange(_ context.Context, id, before, owner, bridge, state string) (mine bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.journal[id]
	if c.Owner != before {
		return false, nil
	}
	c.Owner, c.Bridge, c.State = owner, bridge, state
	w.journal[id] = c
	return true, nil
}

func (w *world) FindGroupChange(_ context.Context, id string) (list []store.GroupChange, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c, has := w.journal[id]; has {
		list = append(list, c)
	}
	return list, nil
}

func (w *world) LastGroupChange(context.Context, string) (list []store.GroupChange, err error) {
	return w.SilentGroupChanges(nil, 0) //nolint:staticcheck // it asks nobody
}

func (w *world) SilentGroupChanges(context.Context, time.Duration) (list []store.GroupChange, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.journal {
		if c.State == running || c.State == interrupted {
			c.Silent = time.Hour
			list = append(list, c)
		}
	}
	return list, nil
}

func (w *world) ForgetGroupChanges(context.Context, time.Duration, int) error { return nil }

func (w *world) PutGroupParts(_ context.Context, id string, parts []store.GroupPart) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range parts {
		w.parts[id][p.Account] = p.Problem
	}
	return nil
}

func (w *world) GroupParts(_ context.Context, id string) (parts []store.GroupPart, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for account, problem := range w.parts[id] {
		parts = append(parts, store.GroupPart{Account: account, Problem: problem})
	}
	return parts, nil
}

// dies runs a change whose bridge dies when one of the accounts has it. It returns by what the change can be asked for
// again.
func (w *world) dies(t *testing.T, op *linkv1.Operation, at string) (resume string) {
	t.Helper()
	ctx, kill := context.WithCancel(t.Context())
	answers := w.answers
	w.answers = func(member string, o *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == at && o.GetRehearsal() == nil {
			// Under synctest, the sleep ends only after the rest of the wave has finished and is in the journal.
			for noted := false; !noted; {
				time.Sleep(time.Millisecond)
				w.mu.Lock()
				noted = len(w.parts[resume]) > 0
				w.mu.Unlock()
			}
			kill()
			return nil, "", errors.New("the caller is gone")
		}
		return done(), "the answer of " + member, nil
	}
	ctx = plugin.WithCall(ctx, plugin.Call{Resumable: func(id string) { resume = id }})
	_, _ = w.groups().Run(ctx, "shops", op, true, &bytes.Buffer{})
	w.answers = answers
	if resume == "" || w.journal[resume].State != running {
		t.Fatalf("the journal has %+v", w.journal)
	}
	return resume
}

// again asks for a change that broke off.
func (w *world) again(t *testing.T, op *linkv1.Operation, resume string) (output, problem string) {
	t.Helper()
	var out bytes.Buffer
	outcome, err := w.groups().Run(plugin.WithCall(t.Context(), plugin.Call{Resume: resume}), "shops", op, true, &out)
	return out.String(), (&answer{outcome: outcome, err: err}).problem(op)
}

func TestAnotherBridgeGoesOnWithAChangeAndNoAccountGetsItTwice(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		resume := w.dies(t, apply, "shop-02") // in the second of three waves
		rehearsed := len(w.rehearsed)
		output, problem := w.again(t, apply, resume)
		slices.Sort(w.changed)
		if problem != "" || output != "the answer of shop-00" || len(w.changed) != 30 ||
			len(slices.Compact(w.changed)) != 30 || len(w.rehearsed) != rehearsed ||
			w.journal[resume].State != string(complete) {
			t.Errorf("%q %s: changed %v, journal %+v", output, problem, w.changed, w.journal[resume])
		}
		// The exit of that was lost, too.
		if output, problem := w.again(t, apply, resume); problem != "" || output != "the answer of shop-00" ||
			len(w.changed) != 30 {
			t.Errorf("%q %s: changed %v", output, problem, w.changed)
		}
		other := &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{Name: "web"}}}
		for _, lost := range []struct {
			op     *linkv1.Operation
			resume string
		}{{other, resume}, {apply, "unknown"}} {
			if _, problem := w.again(t, lost.op, lost.resume); len(w.changed) != 30 ||
				!strings.Contains(problem, "nothing is known of it any more") {
				t.Errorf("%s: changed %v", problem, w.changed)
			}
		}
	})
}

func TestAnAgentThatStartedAnewIsAskedAgainOnlyForWhatMayBeDoneTwice(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		restart := &linkv1.Operation{Operation: &linkv1.Operation_RolloutRestart{RolloutRestart: &linkv1.Rollout{
			Kind: "deployment", Name: "web"}}}
		for _, c := range []struct {
			op      *linkv1.Operation
			problem string
			times   int
		}{{apply, "", 2}, {restart, "nobody knows whether it has it", 1}} {
			w := newWorld(3)
			resume := w.dies(t, c.op, "shop-01")
			w.processes["shop-01"] = "2"
			_, problem := w.again(t, c.op, resume)
			times := 0
			for _, member := range w.changed {
				if member == "shop-01" {
					times++
				}
			}
			if times != c.times || (c.problem == "") != (problem == "") || !strings.Contains(problem, c.problem) {
				t.Errorf("%d times: %s", times, problem)
			}
		}
	})
}

func TestWhoRepeatsWhatMustNotBeDoneTwiceGoesOnWithIt(t *testing.T) {
	invariant.AtMostOnce(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		restart := &linkv1.Operation{Operation: &linkv1.Operation_RolloutRestart{RolloutRestart: &linkv1.Rollout{
			Kind: "deployment", Name: "web"}}}
		w.dies(t, restart, "shop-01")
		if err := w.groups().sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		for id, c := range w.journal {
			if c.State != interrupted {
				t.Errorf("%s is %s", id, c.State)
			}
		}
		w.rules[0].Settle = 0
		if _, problem := w.run(t, restart, true); problem != "" || len(w.changed) != 30 || len(w.journal) != 1 {
			t.Errorf("%s: changed %v", problem, w.changed)
		}
	})
}

func TestChange_PreviousOwnerStartsNoFurtherWave(t *testing.T) {
	invariant.Fencing(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-00" && op.GetApply() != nil { // Another bridge takes over during the first wave.
				w.mu.Lock()
				defer w.mu.Unlock()
				for id, c := range w.journal {
					c.Owner = "other"
					w.journal[id] = c
				}
			}
			return nil, "", nil
		}
		if _, problem := w.run(t, apply, true); problem == "" || !slices.Equal(w.changed, []string{"shop-00"}) {
			t.Errorf("changed %v with error %q, want only the first wave and an error", w.changed, problem)
		}
		for _, c := range w.journal {
			if c.Owner != "other" || c.State != running || c.Waves != 1 {
				t.Errorf("the previous owner modified the journal: %+v", c)
			}
		}
	})
}
