package cache_test

import (
	"maps"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/proto/cats"
)

func testReadRows(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	expectRows := func(name string, want map[string]string) {
		t.Helper()
		got, key := map[string]string{}, cats.Key{Type: "pod", Scope: "web", Name: name}
		err := b.writer.ReadRows(t.Context(), []string{"a", "b", "empty"}, key,
			func(account string, body []byte) { got[account] = string(body) })
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("pod %s: got %v (%v), want %v", name, got, err, want)
		}
	}
	expectRows("p", nil) // The table does not exist yet.
	for _, account := range []string{"a", "b", "unrequested"} {
		b.mustWrite(account, b.attach(account), putRowChange(account, podKey("p"), "1"))
	}
	b.Exec(t, "UPDATE cats_v1_pod SET agent = 'b/OtherAgent' WHERE agent LIKE 'b/%'")
	expectRows("p", map[string]string{"a": string(renderBody("a", podKey("p"), "1"))})
	expectRows("P", nil)
}
