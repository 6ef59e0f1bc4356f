package doctor

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestFiat_ContactsFiat(t *testing.T) {
	fake := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet && r.URL.Path == "/authorize/__unrestricted_user__/roles":
			_, _ = io.WriteString(w, "[]")
		case strings.HasPrefix(r.URL.Path, "/deck/"):
			_, _ = io.WriteString(w, "<html>")
		default:
			http.NotFound(w, r)
		}
	}))
	defer fake.Close()
	closed := "http://" + unreachable.Address(t)
	for name, c := range map[string]struct {
		url     string
		enabled *bool
		level   Level
		text    string
	}{
		"reachable":              {fake.URL + "/", new(true), OK, ""},
		"closed port":            {closed, new(true), Warning, "connection refused"},
		"closed port, no plugin": {closed, nil, Warning, "connection refused"},
		"password":               {strings.Replace(closed, "//", "//u:hunter2@", 1), nil, Warning, "refused"},
		"another service":        {fake.URL + "/gate", new(true), Warning, "404"},
		"web page":               {fake.URL + "/deck", new(true), Warning, "not from Fiat"},
		"no URL":                 {"", new(true), Warning, "does not notify Fiat"},
		"Fiat is disabled":       {closed, new(false), Skipped, "does not use Fiat"},
	} {
		cfg := &config.Config{}
		cfg.Fiat.URL = c.url
		all := Run(t.Context(), &Target{Config: cfg,
			Plugin: &PluginStatus{SelfCheck: &clouddriverv1.SelfCheck{FiatEnabled: c.enabled}}})
		f := all[slices.IndexFunc(all, func(f Finding) bool { return f.Check == "clouddriver-fiat" })]
		if f.Level != c.level || !strings.Contains(f.Text, c.text) || strings.Contains(f.Text, "hunter2") {
			t.Errorf("%s: got %+v, want %s with %q", name, f, c.level, c.text)
		}
	}
}

func TestFiat_ReliesOnPluginForMutualTLS(t *testing.T) {
	fake := httptest.NewTLSServer(nil)
	defer fake.Close()
	for name, c := range map[string]struct {
		plugin *clouddriverv1.SelfCheck
		level  Level
		fix    string
	}{
		"plugin reaches Fiat": {&clouddriverv1.SelfCheck{Process: "p", FiatError: new("")}, OK, ""},
		"plugin fails":        {&clouddriverv1.SelfCheck{Process: "p", FiatError: new("503")}, Warning, "can reach"},
		"plugin is starting":  {&clouddriverv1.SelfCheck{Process: "p"}, Skipped, ""},
		"no plugin":           {nil, Skipped, ""},
	} {
		all := Run(t.Context(), &Target{Config: &config.Config{Fiat: config.Fiat{URL: fake.URL}},
			Plugin: &PluginStatus{SelfCheck: c.plugin}})
		f := all[slices.IndexFunc(all, func(f Finding) bool { return f.Check == "clouddriver-fiat" })]
		if f.Level != c.level || !strings.Contains(f.Fix, c.fix) {
			t.Errorf("%s: got %+v, want %s with %q", name, f, c.level, c.fix)
		}
	}
}
