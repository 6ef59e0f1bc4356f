package peer_test

import (
	"io"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestWriteVersion_ChangesWithWritesOfEveryBridge(t *testing.T) {
	t.Parallel()
	database := storetest.Migrated(t)
	key := newKey(t)
	var bridges []*testBridge
	for _, name := range []string{"connected", "second", "third"} {
		bridges = append(bridges, newTestBridge(t, database, key, name, waitTimeout))
	}
	agent := bridges[0].connect("s", "i")

	versions := map[string]string{}
	for _, b := range bridges {
		must.Eventually(t, waitTimeout, "the bridge has the account and its session", func() bool {
			version, err := b.client.WriteVersion(t.Context(), "a")
			versions[b.name] = version
			_, found := b.registry.Get("a")
			return found && err == nil
		})
	}
	expectChange := func(event string, want bool) {
		t.Helper()
		for _, b := range bridges {
			version, err := b.client.WriteVersion(t.Context(), "a")
			must.NoError(t, err)
			if changed := version != versions[b.name]; changed != want {
				t.Errorf("%s: changed on bridge %s = %t, want %t", event, b.name, changed, want)
			}
			versions[b.name] = version
		}
	}

	for _, sender := range bridges {
		for _, isMutation := range []bool{false, true} {
			opts := asRead
			opts.IsMutation = isMutation
			result := sender.runAsync(t.Context(), opts, io.Discard)
			id, _ := agent.expectStart("the operation")
			expectChange("start on "+sender.name, isMutation)

			agent.complete(id)
			expectSuccess(t, "the operation", result)
			expectChange("end on "+sender.name, isMutation)
		}
	}

	agent.disconnect()
	for _, b := range bridges {
		if version, err := b.client.WriteVersion(t.Context(), "a"); err == nil {
			t.Errorf("bridge %s has version %q without a session", b.name, version)
		}
	}
}
