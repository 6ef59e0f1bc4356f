package journal

import (
	"encoding/json"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRecord_UsesApplicationOfPipelineForOlderObjects(t *testing.T) {
	const release040 = `{"caller":{"Application":"shop"},"members":{"a":{"objects":{"web":{"after":{"exists":true}}}}}}`
	r := &Record{}
	must.NoError(t, json.Unmarshal([]byte(release040), &r.Detail))
	if got := r.ApplicationOf(r.Detail.Members["a"].Objects["web"]); got != "shop" {
		t.Errorf("got the application %q, want shop", got)
	}
	for application, want := range map[string]bool{"shop": true, "SHOP": true, "web": false, "": false} {
		if got := r.BelongsTo(application); got != want {
			t.Errorf("BelongsTo(%q) = %t, want %t", application, got, want)
		}
	}
}
