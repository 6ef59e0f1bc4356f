package accounts

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRegistry_SharesEqualFields(t *testing.T) {
	r := New(Options{})
	put := func(name, permission string) *accountEntry {
		entry := newEntryWithCRDs(name, 0)
		entry.Declaration.Permissions = map[string]*linkv1.Roles{permission: {}}
		entry.Declaration.Labels = map[string]string{"cluster": name}
		want := proto.CloneOf(entry.Declaration)
		r.putEntry(name, entry)
		if !proto.Equal(entry.Declaration, want) {
			t.Fatalf("got {%v}, want {%v}", entry.Declaration, want)
		}
		return entry
	}

	a, b := put("a", "READ"), put("b", "READ")
	if a.Declaration.GetPermissions()["READ"] != b.Declaration.GetPermissions()["READ"] {
		t.Error("equal permissions are stored twice")
	}
	if &a.Facts.GetNamespaces()[0] != &b.Facts.GetNamespaces()[0] {
		t.Error("equal namespaces are stored twice")
	}

	for i := range maxCachedFieldSets {
		put(fmt.Sprint(i), "WRITE")
	}
	if n := len(r.fieldCache.byEncoding); n > maxCachedFieldSets {
		t.Errorf("got %d cached values, want at most %d", n, maxCachedFieldSets)
	}
}
