package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestParseGroups_WarnsAboutUnreadableGroup(t *testing.T) {
	_, findings := parseGroups(nil, []store.Group{{Name: "eu", Definition: `{"name":"eu","accounts":["a"],"new":1}`}})
	if len(findings) != 1 || findings[0].Level != doctor.Warning || !strings.Contains(findings[0].Text, "group eu") {
		t.Errorf("got %+v", findings)
	}
}
