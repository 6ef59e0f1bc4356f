package accounthealth

import (
	"maps"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

type fleet map[string][]condition

// fakeReservations has an approval only for the account "deleted", and no reservation for "contested".
type fakeReservations struct{}

func (fakeReservations) IsApproved(name string) bool { return name == "deleted" }

func (fakeReservations) IsContested(key store.ReservationKey) bool { return key.Name == "contested" }

func progressOf(builtInNames []string, accounts fleet) *adminv1.MoveProgress {
	p := NewProgress(builtInNames, fakeReservations{})
	for name, conditions := range accounts {
		r := evaluate(conditions...)
		r.Name = name
		p.Add(r)
	}
	return p.ToProto()
}

func TestProgress_GroupsAccountsByWhatTheyLack(t *testing.T) {
	p := progressOf([]string{"moved", "idle", "b", "a", "c", "wrong", "sealed", "back", "former"}, fleet{
		"moved":   {connected},
		"deleted": {connected},
		"new":     {connected},
		"typo":    {rejection},
		"a":       {waiting("access", "namespaces")},
		"b":       {waiting("access")},
		"c":       {waiting()},
		"wrong":   {builtIn, rejection},
		"sealed":  {builtIn, loadFailure},
		"back":    {connected, paused, returning},
		"former":  {released},
	})

	if p.GetMoved() != 2 || p.GetTotal() != 10 {
		t.Errorf("got %d of %d moved, want 2 of 10", p.GetMoved(), p.GetTotal())
	}
	got := map[string][]string{}
	for _, remaining := range p.GetRemaining() {
		got[remaining.GetReason()] = remaining.GetAccounts()
	}
	want := map[string][]string{"waiting": {"c"}, "blocked": {"a", "b"}, "rejected": {"sealed", "wrong"},
		"no_agent": {"idle"}, "returning": {"back"}, "released": {"former"}}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Fatalf("got %v, want %v", got, want)
	}
	if text := p.GetRemaining()[1].GetText(); text != "waiting, but blocked by access (2), namespaces (1)" {
		t.Errorf("got the text %q", text)
	}
}

func TestProgress_DoesNotCountContestedAccountAsMoved(t *testing.T) {
	p := progressOf([]string{"moved", "contested"}, fleet{"moved": {connected}, "contested": {connected}})
	if p.GetMoved() != 1 || p.GetTotal() != 2 {
		t.Errorf("got %d of %d moved, want 1 of 2", p.GetMoved(), p.GetTotal())
	}
}

func TestProgress_IsShownOnlyDuringMove(t *testing.T) {
	for name, test := range map[string]struct {
		builtInNames []string
		accounts     fleet
		isShown      bool
	}{
		"no built-in accounts":    {nil, fleet{"new": {connected}, "typo": {rejection}}, false},
		"built-in accounts stay":  {[]string{"a", "b"}, fleet{"new": {connected}}, false},
		"the first agent waits":   {[]string{"a", "b"}, fleet{"a": {waiting()}}, true},
		"between waves":           {[]string{"a", "b"}, fleet{"a": {connected}}, true},
		"all have moved":          {[]string{"a", "b"}, fleet{"a": {connected}, "b": {connected}}, false},
		"old definitions deleted": {[]string{"b"}, fleet{"deleted": {connected}}, false},
		"the rest was released":   {[]string{"a", "b"}, fleet{"a": {connected}, "b": {released}}, false},
		"a rollback":              {[]string{"a"}, fleet{"a": {returning}}, true},
	} {
		if got := progressOf(test.builtInNames, test.accounts); (got != nil) != test.isShown {
			t.Errorf("%s: got the progress %v", name, got)
		}
	}
}
