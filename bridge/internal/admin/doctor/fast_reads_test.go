package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestFastReads_NamesTheActivePath(t *testing.T) {
	for _, c := range []struct {
		path      clouddriverv1.ReadPath
		level     Level
		text, fix string
	}{
		{clouddriverv1.ReadPath_READ_PATH_UNSPECIFIED, Skipped, "no plugin has reported", ""},
		{clouddriverv1.ReadPath_READ_PATH_FAST, OK, "with the plugin's fast reads", ""},
		{clouddriverv1.ReadPath_READ_PATH_DISABLED, Skipped, "fastReads is false", ""},
		{clouddriverv1.ReadPath_READ_PATH_UNSUPPORTED, Warning, "slower code: the cause", "upgrade Fairlead"},
		{clouddriverv1.ReadPath_READ_PATH_UNAVAILABLE, Warning, "slower code: the cause", "SELECT"},
		{clouddriverv1.ReadPath_READ_PATH_FAILING, Warning, "slow or failing: the cause", "log"},
		{99, Warning, "slower code: the cause", "log"},
	} {
		findings := Run(t.Context(), &Target{
			Plugin: &PluginStatus{SelfCheck: &clouddriverv1.SelfCheck{ReadPath: c.path, ReadPathError: "the cause"}}})
		got := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "fast-reads" })]
		if got.Level != c.level || !strings.Contains(got.Text, c.text) || !strings.Contains(got.Fix, c.fix) {
			t.Errorf("%s: got %+v, want %+v", c.path, got, c)
		}
	}
}

func TestFastReads_LeavesAnotherDatabaseToItsOwnCheck(t *testing.T) {
	levels := map[string]Level{}
	for _, f := range Run(t.Context(), &Target{CacheMode: config.CacheModeSQL, Plugin: &PluginStatus{
		CacheReads: map[string]cacheprobe.Result{"a": {State: cacheprobe.Missing}},
		SelfCheck:  &clouddriverv1.SelfCheck{ReadPath: clouddriverv1.ReadPath_READ_PATH_UNAVAILABLE},
	}}) {
		levels[f.Check] = f.Level
	}
	if levels["database-shared"] != Fault || levels["fast-reads"] != Skipped {
		t.Errorf("got %v, want a fault for database-shared, and fast-reads skipped", levels)
	}
}
