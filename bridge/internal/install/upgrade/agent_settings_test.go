package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestCheckAgentSettings_NamesOnlyAgentsThatIgnoreThem(t *testing.T) {
	agents := []store.RunningProcess{{Name: "of-060", Capability: 6}, {Name: "of-050", Capability: 5}}
	findings := checkAgentSettings(agents)
	if len(findings) != 1 || !strings.HasSuffix(findings[0].Text, ": of-050") {
		t.Errorf("got %v, want one warning about the older agent", findings)
	}
	if findings := checkAgentSettings(agents[:1]); len(findings) > 0 {
		t.Errorf("got %v for an agent that honors the settings", findings)
	}
}
