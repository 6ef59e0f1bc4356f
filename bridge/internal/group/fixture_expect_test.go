package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file has the assertions that most tests share.

// expect compares a field of one object in all members with a list. "-" means that the object is missing.
func (w *fixture) expect(t *testing.T, key, want string, field func(kube.Object) any) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	var got []string
	for _, name := range registry.AccountNames(w.accounts) {
		value := "-"
		if o := w.clusters[name].objects[key]; o != nil {
			value = fmt.Sprint(field(o))
		}
		got = append(got, value)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("%s: got %v, want [%s]", key, got, want)
	}
}

func imageField(o kube.Object) any { return o.NestedObject("spec", "template")["image"] }

func argsField(o kube.Object) any { return o.NestedObject("spec", "template")["args"] }

func replicasField(o kube.Object) any { return o.NestedObject("spec")["replicas"] }

func dataField(o kube.Object) any { return o.NestedObject("data")["a"] }

func expectText(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		isUnexpected := want == "" && got != ""
		if isUnexpected || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
