package doctor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
)

// targetWithReads returns an installation with one working Clouddriver, and one with the result.
func targetWithReads(result cacheprobe.Result) *Target {
	return &Target{Now: time.Now(), Config: &config.Config{}, Database: fakeDatabase{Namespaces: []string{"", "blue"}},
		Plugin: &PluginStatus{Connected: true,
			CacheReads: map[string]cacheprobe.Result{"a": {State: cacheprobe.Readable}, "b": result}}}
}

func TestDatabaseShared_PassesOnlyIfEachClouddriverReads(t *testing.T) {
	for _, test := range []struct {
		result            cacheprobe.Result
		shared, namespace Level
		text              string
	}{
		{cacheprobe.Result{State: cacheprobe.Readable}, OK, OK, "latest write"},
		{cacheprobe.Result{StartingSince: time.Now()}, Skipped, Skipped, "no current result"},
		{cacheprobe.Result{StartingSince: time.Now().Add(-time.Hour)}, Warning, Skipped, "not finished starting"},
		{cacheprobe.Result{State: cacheprobe.Unreadable}, Fault, Skipped, "do not return"},
		{cacheprobe.Result{State: cacheprobe.Unreadable, Error: "locked"}, Fault, Skipped, ": locked"},
		{cacheprobe.Result{State: cacheprobe.Missing}, Fault, Skipped, "Clouddriver (b) cannot find"},
		{cacheprobe.Result{State: cacheprobe.Outdated}, Fault, Skipped, "outdated data"},
		{cacheprobe.Result{State: cacheprobe.OtherNamespace, TableNamespace: "blue"}, Fault, Fault, `"blue"`},
	} {
		findings := map[string]Finding{}
		env := newCheckInput(t.Context(), targetWithReads(test.result))
		for _, f := range run(t.Context(), env, cacheProbeChecks()) {
			findings[f.Check] = f
		}
		if f := findings["database-shared"]; f.Level != test.shared || !strings.Contains(f.Text, test.text) {
			t.Errorf("%+v: got %#v", test, f)
		}
		if f := findings["database-namespace"]; f.Level != test.namespace || f.IsProblem() {
			t.Errorf("%+v: got %#v", test, f)
		}
	}
}

func TestDatabaseShared_OneFaultIsOneProblem(t *testing.T) {
	failure := errors.New("failure")
	for want, inject := range map[string]func(*Target){
		"database-shared": func(target *Target) { target.Plugin.MarkerError = failure },
		"database-writable": func(target *Target) {
			target.Plugin.MarkerError = failure
			target.Database = fakeDatabase{ReadOnly: true}
		},
		"database-reachable": func(target *Target) {
			target.Plugin.CacheReads["b"] = cacheprobe.Result{State: cacheprobe.Unreadable}
			target.Database = failingDatabase{failure}
		},
		"plugin-loaded": func(target *Target) { target.Plugin.SilentClouddrivers = []string{"b"} },
	} {
		target := targetWithReads(cacheprobe.Result{})
		inject(target)
		var got []string
		for _, f := range Problems(target) {
			got = append(got, f.Check)
		}
		if !slices.Equal(got, []string{want}) {
			t.Errorf("got the problems %q, want %s", got, want)
		}
	}
}
