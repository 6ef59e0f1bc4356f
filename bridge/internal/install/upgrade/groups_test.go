package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestCheckGroups_ListsGroupsWithDefaultSoak(t *testing.T) {
	var stored []store.Group
	for name, settings := range map[string]string{
		"default":    ``,
		"one-wave":   `,"waves":["all"]`,
		"later-soak": `,"waves":[1,{"size":2,"soak":"9m"}]`,
		"own-soak":   `,"waves":[{"size":1,"soak":"5s"}]`,
		"no-soak":    `,"waves":[{"size":1,"soak":"0s"}]`,
		"no-health":  `,"settle":"0s"`,
		"configured": ``,
	} {
		stored = append(stored, store.Group{Name: name,
			Definition: `{"name":"` + name + `","accounts":["a"]` + settings + `}`})
	}
	configured, err := config.ParseGroup(`{"name":"configured","accounts":["a"]}`)
	must.NoError(t, err)
	for pending, isWarning := range map[string]bool{migrationOf040: true, "00099_later.sql": false} {
		findings := checkGroups([]groupspec.Spec{configured}, stored, []string{pending})
		if len(findings) != 1 || (findings[0].Level == doctor.Warning) != isWarning ||
			!strings.HasSuffix(findings[0].Text, "these groups: configured, default, later-soak, one-wave") {
			t.Errorf("with the pending migration %s, got %+v", pending, findings)
		}
	}
	if findings := checkGroups(nil, nil, []string{migrationOf040}); len(findings) > 0 {
		t.Errorf("got %+v without groups", findings)
	}
}

func TestCheckGroups_WarnsAboutUnreadableGroup(t *testing.T) {
	findings := checkGroups(nil, []store.Group{{Name: "eu", Definition: `{"name":"eu","accounts":["a"],"new":1}`}}, nil)
	if len(findings) != 1 || findings[0].Level != doctor.Warning || !strings.Contains(findings[0].Text, "group eu") {
		t.Errorf("got %+v", findings)
	}
}

func TestCheckGroupNotes_WarnsOnlyAboutAffectedGroups(t *testing.T) {
	for settings, want := range map[string]int{
		`"accounts":["*"]`:                                           0,
		`"accounts":["a"],"maximumFailures":1`:                       1,
		`"accounts":["a"],"maximumFailures":1,"waves":["all"]`:       0,
		`"accounts":["s-*"],"syncOnConnect":true`:                    1,
		`"accounts":["*"],"syncOnConnect":true`:                      2,
		`"accounts":["s-*"],"syncOnConnect":true,"labels":{"a":"b"}`: 2,
	} {
		g, err := config.ParseGroup(`{"name":"eu",` + settings + `}`)
		must.NoError(t, err)
		if got := checkGroupNotes([]groupspec.Spec{g}, []string{migrationOf050}); len(got) != want {
			t.Errorf("%s: got %+v, want %d warnings", settings, got, want)
		}
		if got := checkGroupNotes([]groupspec.Spec{g}, nil); len(got) > 0 {
			t.Errorf("%s: got %+v after the upgrade", settings, got)
		}
	}
}
