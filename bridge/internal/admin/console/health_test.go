package console_test

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// newMixedHealthFixture returns a fixture with one account of each health value, and a second degraded account that is
// also frozen.
func newMixedHealthFixture(t *testing.T) (*fixture, *httpClient) {
	t.Helper()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", map[string]string{"b": "Unauthorized", "c": "Unauthorized"}, "b", "c", "d", "e",
		"f")
	f.addDisconnectedAccount("a", time.Hour)
	for method, body := range map[string]string{
		"PauseAccount": `{"name":"d"}`,
		"FreezeAccounts": `{"patterns":["c","e"],"reason":"sale","until":"` +
			time.Now().Add(time.Hour).Format(time.RFC3339) + `"}`,
	} {
		if code, response := f.Post("/fairlead.admin.v1.AdminService/"+method, body); code != http.StatusOK {
			t.Fatal(method, code, response)
		}
	}
	r := f.logIn(f.adminToken())
	f.WaitFor("the pause and the freeze are in effect", func() bool {
		_, page := r.get("/console/")
		return strings.Contains(page, "state=paused") && strings.Contains(page, "state=frozen")
	})
	return f, r
}

// submatches returns the groups of each match, joined by spaces.
func submatches(pattern, text string) (list []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, strings.Join(match[1:], " "))
	}
	return list
}

func TestFleetPage_CountsAccountsByHealth(t *testing.T) {
	t.Parallel()
	_, r := newMixedHealthFixture(t)
	_, page := r.get("/console/")
	got := submatches(`<b>(\d+)</b> <span class="dot (\w+)"></span>(\w+)`, page)
	want := []string{"1 bad Disconnected", "2 bad Degraded", "1 fair Paused", "1 fair Frozen", "1 good Healthy"}
	if !slices.Equal(got, want) || !strings.Contains(page, `class="overview bad"`) {
		t.Errorf("got %q, want %q and a red status in\n%s", got, want, page)
	}
}

func TestAccountsPage_FiltersByHealthAndState(t *testing.T) {
	t.Parallel()
	_, r := newMixedHealthFixture(t)
	for query, want := range map[string]string{
		"":                   "abcdef",
		"state=unwell":       "abcde",
		"state=disconnected": "a",
		"state=degraded":     "bc",
		"state=paused":       "d",
		"state=frozen":       "e",
		"state=healthy":      "f",
		"state=stale":        "a",
		"state=connected":    "bcef",
		"q=frozen":           "ce",
		"q=Degraded":         "bc",
		"q=connected":        "bcdef",
		"sort=-health":       "fedcba",
	} {
		_, page := r.get("/console/accounts?" + query)
		if got := strings.Join(submatches(`<tr data-key="(\w+)"`, page), ""); got != want {
			t.Errorf("?%s lists %q, want %q", query, got, want)
		}
	}
}

func TestAccountPage_SeparatesHealthFromConnection(t *testing.T) {
	t.Parallel()
	f, r := newMixedHealthFixture(t)
	_, account := f.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"b"}`)
	_, page := r.get("/console/accounts/b")
	reported := submatches(`"connectedSince": ?"([^"]+)"`, account)
	displayed := submatches(`id="connection">Connected <span class="soft">since <time datetime="([^"]+)"`, page)
	if len(reported) != 1 || len(displayed) != 1 || !strings.Contains(page, `class="pill bad">Degraded<`) {
		t.Fatalf("want a degraded, connected account in\n%s\n%s", account, page)
	}
	want, _ := time.Parse(time.RFC3339, reported[0])
	if got, err := time.Parse(time.RFC3339, displayed[0]); err != nil || !got.Equal(want) {
		t.Errorf("connected since %s, want %s", displayed[0], reported[0])
	}
}

func TestPages_HideInternalNames(t *testing.T) {
	t.Parallel()
	f, r := newMixedHealthFixture(t)
	f.Post("/fairlead.admin.v1.AdminService/PauseAccount", `{"name":"nowhere"}`)
	f.Post("/fairlead.admin.v1.AdminService/SetGroup", `{"definition":"{\"name\":\"g\",\"waves\":[\"few\"]}"}`)
	for _, path := range []string{"", "accounts", "accounts/d", "accounts/e"} {
		_, page := r.get("/console/" + path)
		for _, name := range []string{"admin.tokenFile", "account.pause", "not_found", "value:1:", "Epoch"} {
			if strings.Contains(page, name) {
				t.Errorf("/console/%s shows %q", path, name)
			}
		}
	}
	if _, page := r.get("/console/"); !strings.Contains(page, "<b>Pause account</b> d") {
		t.Errorf("want the pause in\n%s", page)
	}
}
