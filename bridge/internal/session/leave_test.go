package session_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// gives has an agent say that its configuration has accounts no more, and waits for the answer.
func (a *agent) gives(up string, kept ...string) {
	a.t.Helper()
	said := &linkv1.Accounts{Removed: []string{up}}
	for _, name := range kept {
		said.Accounts = append(said.Accounts, &linkv1.Account{Name: name})
	}
	a.say(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: said}})
	a.get("the answer to the removal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict().GetRemoved() && f.GetVerdict().GetAccount() == up
	})
}

func (w *world) knows(account string) bool {
	_, known := w.registry.Get(account)
	return known
}

func TestAnAccountThatAnotherAgentServesStaysWhenOneHasItNoMore(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).Database(t)
	one, two := newWorld(t, d, "one", cache.Options{}), newWorld(t, d, "two", cache.Options{})
	one.tells.Store(true)
	two.tells.Store(true)
	former := one.connect("former", "here", "there", "own")
	for _, name := range []string{"here", "there", "own"} {
		former.attached(name)
	}
	next, far := one.connect("next", "here"), two.connect("far", "there")
	next.standsBy("here")
	far.standsBy("there")
	one.until("the directory has all sessions", func() bool { return d.Count(t, "fairlead_session", "TRUE") == 5 })

	former.gives("here", "there", "own")
	next.attached("here")
	former.gives("there", "own")
	far.attached("there")
	former.gives("own")
	if !one.knows("here") || !one.knows("there") || one.knows("own") {
		t.Error("known:", one.knows("here"), one.knows("there"), one.knows("own"))
	}
	if n := d.Count(t, "fairlead_account", "NOT removing"); n != 2 {
		t.Errorf("the database has %d accounts", n)
	}
}

func TestAnAccountThatItsAgentsGiveUpTogetherLeaves(t *testing.T) {
	t.Parallel()
	w := newWorld(t, storetest.Start(t).Database(t), "b", cache.Options{})
	first, second := w.connect("first", "a", "b"), w.connect("second", "a", "b")
	first.attached("a")
	second.standsBy("a")
	for _, replica := range []*agent{first, second} {
		replica.say(&linkv1.SessionUp{
			Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{"a"},
				Accounts: []*linkv1.Account{{Name: "b"}}}}})
	}
	w.until("the account has left", func() bool { return !w.knows("a") })
}

// `fairlead-agent leave` speaks for a release whose pods still run. Another release may serve the same accounts.
func TestAReleaseThatIsUninstalledTakesItsOwnAccountsAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, storetest.Start(t).Database(t), "b", cache.Options{})
	w.tells.Store(true)
	own := w.connect("own", "old", "moved")
	own.attached("old")
	own.attached("moved")
	_, token, err := w.tokens.Create(t.Context(), []string{"*"}, 0, "of another release")
	if err != nil {
		t.Fatal(err)
	}
	other := w.open("Bearer " + token)
	other.listen()
	other.say(hello("other", nil, "moved"))
	other.standsBy("moved")
	hook := w.connect("hook")
	hook.gives("moved")
	hook.gives("old")
	if w.knows("old") || !w.knows("moved") {
		t.Error("known:", w.knows("old"), w.knows("moved"))
	}
	// Its pods are not deleted after all: they are asked for the account again.
	own.get("a drain", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
}

// A bridge of 0.1.0 may tell which accounts an agent serves before it tells whose that agent is.
func TestAnAccountThatHasJustMovedStaysWhenItsFormerReleaseIsUninstalled(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).Database(t)
	one := newWorld(t, d, "one", cache.Options{})
	own := one.connect("own", "old", "moved")
	own.attached("old")
	own.attached("moved")
	own.cut()
	if err := one.store.RegisterBridge(t.Context(), store.Bridge{Name: "two"}); err != nil {
		t.Fatal(err)
	}
	next := []store.Agent{{Session: "next", Bridge: "two", Instance: "next", Placement: "identity of another release",
		Accounts: []string{"moved"}}}
	if err := one.store.PutAgents(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "DELETE FROM fairlead_agent WHERE session = 'next'")
	one.until("the directory has the new agent's session alone", func() bool {
		return d.Count(t, "fairlead_session", "bridge = 'two'") == 1 && d.Count(t, "fairlead_session", "TRUE") == 1
	})

	hook := one.connect("hook")
	hook.say(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{"moved",
		"old"}}}})
	answer := func(account string) {
		t.Helper()
		hook.get("the answer about "+account, func(f *linkv1.SessionDown) bool {
			return f.GetVerdict().GetRemoved() && f.GetVerdict().GetAccount() == account
		})
	}
	there := func() bool { return d.Count(t, "fairlead_account", "name = 'moved' AND NOT removing") == 1 }
	answer("old")
	if !there() {
		t.Fatal("the account left before anybody knew whose agent serves it")
	}
	if err := one.store.PutAgents(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	answer("moved")
	if !there() {
		t.Error("the account has left with the release that had it before")
	}
}

// A token that came to two clusters by mistake: who uninstalls the refused agent is not to lose the account of the
// right one.
func TestTheReleaseOfARefusedAgentTakesNoAccountWithIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, storetest.Start(t).Database(t), "b", cache.Options{})
	w.tells.Store(true)
	declares := func(who, cluster string) *agent {
		a := w.opens()
		h := hello(who, nil, "prod")
		h.GetHello().Accounts[0].Cluster = []string{cluster}
		a.say(h)
		return a
	}
	right := declares("right", "ca:a")
	right.attached("prod")
	wrong := declares("wrong", "ca:b")
	wrong.get("a refusal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil && !f.GetVerdict().GetAccepted()
	})
	hook := w.connect("hook")
	hook.gives("prod")
	if !w.knows("prod") {
		t.Error("the account of the right cluster has left")
	}
	wrong.cut()
	w.until("the refusal is over", func() bool { return len(w.service.Sessions()) == 2 })
	hook.gives("prod")
	if w.knows("prod") {
		t.Error("the right agent's own release does not take its account")
	}
}

func TestAnAgentThatWasRefusedForItsClusterGetsTheNameOnceItsAccountIsRemoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, storetest.Start(t).Database(t), "b", cache.Options{})
	w.tells.Store(true)
	declares := func(who, cluster string) *agent {
		a := w.opens()
		h := hello(who, nil, "prod")
		h.GetHello().Accounts[0].Cluster = []string{cluster}
		a.say(h)
		return a
	}
	right := declares("right", "ca:a")
	right.attached("prod")
	wrong := declares("wrong", "ca:b")
	wrong.get("a refusal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil && !f.GetVerdict().GetAccepted()
	})
	right.cut()
	w.until("its agent has gone", func() bool { known, _ := w.registry.Get("prod"); return !known.Connected() })
	w.sleepChecks()
	if known, _ := w.registry.Get("prod"); known.Connected() {
		t.Error("the wrong agent got the account when the right one had gone")
	}
	if _, _, err := w.registry.Remove(t.Context(), "prod"); err != nil {
		t.Fatal(err)
	}
	wrong.attached("prod")
}
