package accounts

import (
	"fmt"
	"slices"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestListChanges_ReturnsOnlyChangedAccounts(t *testing.T) {
	r := New(Options{})
	put := func(name, environment string) {
		r.putEntry(name, &accountEntry{Account: Account{
			Declaration: &linkv1.Account{Name: name, Environment: environment}}})
	}
	editOften := func() {
		for i := range maxRecentChanges + 1 {
			put("a", fmt.Sprint(i))
		}
	}
	markReturned := func() { r.setReturnedAccounts(map[string]int64{"a": 1}) }

	var revision uint64
	for _, step := range []struct {
		name            string
		change          func()
		isFull          bool
		listed, removed []string
	}{
		{"first list", func() { put("b", "") }, true, []string{"b"}, nil},
		{"join", func() { put("a", "") }, false, []string{"a"}, nil},
		{"reconnect", func() { put("a", "") }, false, nil, nil},
		{"overflow", editOften, true, []string{"a", "b"}, nil},
		{"edit", func() { put("b", "production") }, false, []string{"b"}, nil},
		{"reload", r.NotifyChanged, true, []string{"a", "b"}, nil},
		{"removal", func() { r.deleteEntry("b") }, false, nil, []string{"b"}},
		{"return", markReturned, true, nil, []string{"a"}},
	} {
		step.change()
		got := r.ListChanges(revision)
		revision = got.Revision

		var listed []string
		for _, a := range got.Accounts {
			listed = append(listed, a.Declaration.GetName())
		}
		if got.IsFull != step.isFull || !slices.Equal(listed, step.listed) || !slices.Equal(got.Removed, step.removed) {
			t.Errorf("%s: got %+v", step.name, got)
		}
	}
}
