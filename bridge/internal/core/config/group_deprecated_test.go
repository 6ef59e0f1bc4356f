package config

import (
	"reflect"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

func TestGroups_ReleasedFieldNamesCanBeReadAndSet(t *testing.T) {
	list := NewGroups([]groupspec.Spec{{Name: "eu", MaxFailures: 1, SkipDisconnected: true, WaitForDisconnected: 2,
		ReadinessTimeout: 3, LastWaveReadinessTimeout: 4}})
	g := &list[0]
	if g.MaximumFailures != 1 || !g.SkipAbsent || g.AwaitAbsent != 2 || g.Settle != 3 || g.LastWaveSettle != 4 {
		t.Errorf("the released fields differ from the spec: %+v", g)
	}
	g.Name, g.MaximumFailures, g.SkipAbsent, g.AwaitAbsent, g.Settle, g.LastWaveSettle = "us", 5, false, 6, 7, 0
	want := []groupspec.Spec{{Name: "us", MaxFailures: 5, WaitForDisconnected: 6, ReadinessTimeout: 7}}
	if got := list.Specs(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
