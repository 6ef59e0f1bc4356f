package replicas_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/session/replicas"
)

func TestGraph_ReturnsOnlyAffectedComponents(t *testing.T) {
	g := replicas.NewGraph()
	g.Update(map[string][]string{"a": {"1", "2"}, "b": {"2", "3"}, "c": {"3"}, "other": {"4", "5"}}, time.Now())
	expect := func(update map[string][]string, want ...[]string) {
		t.Helper()
		got := g.Update(update, time.Now())
		slices.SortFunc(got, slices.Compare)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
	expect(nil)
	expect(map[string][]string{"a": {"1", "2"}}, []string{"a", "b", "c"})
	expect(map[string][]string{"b": nil}, []string{"a"}, []string{"c"})
}

func TestGraph_RemembersProcessDuringReconnect(t *testing.T) {
	start := time.Now()
	for absence, isRemembered := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		g := replicas.NewGraph()
		g.Update(map[string][]string{"a": {"1"}}, start)
		g.Update(map[string][]string{"a": nil}, start)
		g.Update(map[string][]string{"a": {"1"}}, start.Add(absence))
		if got := g.FirstSeen("1").Equal(start); got != isRemembered {
			t.Errorf("remembered after %s: got %t", absence, got)
		}
	}
}
