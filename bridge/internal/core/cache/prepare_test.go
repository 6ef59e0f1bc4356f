package cache

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func customType(n int) cats.Type { return cats.Type(fmt.Sprintf("Kind%d.example.com", n)) }

// rejectedTypes returns the types whose deletion is rejected in a write that deletes a row of each type.
func rejectedTypes(w *Writer, types ...cats.Type) (rejected []cats.Type) {
	write := Write{Account: "a"}
	for _, t := range types {
		key := &linkv1.Key{Type: string(t), Scope: "web", Name: "x"}
		write.Changes = append(write.Changes, &linkv1.Change{Change: &linkv1.Change_DeleteRow{DeleteRow: key}})
	}
	for _, r := range w.newTask(write).rejections {
		rejected = append(rejected, cats.Type(r.GetGroup().GetType()))
	}
	return rejected
}

func TestNewTask_LimitsKindsPerWrite(t *testing.T) {
	var types []cats.Type
	for n := range maxTypesPerWrite + 1 {
		types = append(types, customType(n))
	}
	if got := rejectedTypes(New(Options{}), types...); !slices.Equal(got, types[maxTypesPerWrite:]) {
		t.Errorf("rejected %d kinds, want only the last", len(got))
	}
}

func TestNewTask_LimitsTables(t *testing.T) {
	w := New(Options{})
	for n := range maxTables {
		w.tables.add(w.rowTable(customType(n)))
	}
	if got := rejectedTypes(w, customType(0), "pod"); !slices.Equal(got, []cats.Type{"pod"}) {
		t.Errorf("rejected %v, want only the kind without a table", got)
	}
}

func TestValidateType_AcceptsOnlyKindNames(t *testing.T) {
	for _, name := range []string{"", "1pod", ".pod", "-pod", "pod_rel", "pod`", "pöd", strings.Repeat("k", 254)} {
		if New(Options{}).validateType(cats.Type(name)) == nil {
			t.Errorf("accepted %q", name)
		}
	}
	must.NoError(t, New(Options{}).validateType("S3-Bucket.example.com"))
}

func TestFilterCachedTypes_FollowsCurrentPolicy(t *testing.T) {
	var policy *linkv1.CachePolicy
	w := New(Options{PolicyForAccount: func(string) *linkv1.CachePolicy { return policy }})
	for _, c := range []struct {
		policy *linkv1.CachePolicy
		want   []string
	}{
		{&linkv1.CachePolicy{}, []string{"applications", "clusters", "pod"}},
		{&linkv1.CachePolicy{All: true, OmitKinds: []string{"pod"}}, []string{"applications", "clusters", "secret"}},
		{&linkv1.CachePolicy{Kinds: []string{"service"}}, []string{"applications", "clusters"}},
	} {
		policy = c.policy
		got := w.FilterCachedTypes("a", []string{"applications", "clusters", "pod", "secret"})
		if !slices.Equal(got, c.want) {
			t.Errorf("policy {%v}: got %q, want %q", policy, got, c.want)
		}
	}
}
