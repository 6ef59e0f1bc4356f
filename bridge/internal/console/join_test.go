package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
)

func TestAClusterIsAddedByACommandAndThePageTurnsGreenWhenItsAgentComes(t *testing.T) {
	w := newWorld(t)
	b := w.browser(w.operator())
	b.do(chromedp.Click(`//nav//a[text()="Add a cluster"]`), chromedp.WaitVisible(chromedp.ID("account")))
	b.picture("join")
	b.do(chromedp.SendKeys(chromedp.ID("account"), "prod-eu"),
		chromedp.SendKeys(chromedp.ID("address"), "bridges.example.com:9091"),
		chromedp.Click(chromedp.CSS("[name=rights][value=view]")), chromedp.Click(chromedp.CSS(".form .button")),
		chromedp.WaitVisible(chromedp.ID("arrival")))
	script := says[string](b, `document.getElementById("script").innerText`)
	for _, want := range []string{"helm upgrade --install", "bridge.address='bridges.example.com:9091'",
		"--set rbac.level=view", "accounts[0].name=prod-eu"} {
		if !strings.Contains(script, want) {
			t.Errorf("%s is not in %s", want, script)
		}
	}
	if alert := says[string](b, `document.querySelector(".alert")?.innerText ?? ""`); !strings.Contains(alert,
		"the bridge certificate is not valid for bridges.example.com") {
		t.Errorf("the warning is %q", alert)
	}
	b.picture("joined")
	if says[bool](b, `document.querySelector(".arrival.here") !== null`) {
		t.Error("it is green before the agent is there")
	}
	token := regexp.MustCompile(`flt_[A-Za-z0-9_-]+`).FindString(script)
	w.AgentWith(token, bridgetest.Hello("agent-eu", "prod-eu"))
	b.until(`document.querySelector(".arrival.here")?.innerText.includes("prod-eu is connected through agent agent-eu")`)
	b.picture("arrived")
}

const kubeconfig = `apiVersion: v1
kind: Config
current-context: edge
contexts: [{name: edge, context: {cluster: harbour, user: deployer}}]
clusters: [{name: harbour, cluster: {server: "https://192.0.2.7:6443"}}]
users: [{name: deployer, user: {token: planted-credential}}]
`

func TestAKubeconfigIsShownAsItIsUnderstoodBeforeItIsStored(t *testing.T) {
	w := newWorld(t)
	r := w.logIn(w.token("account-manager", "edge-*"))
	form := url.Values{"account": {"edge-harbour"}, "kubeconfig": {kubeconfig}, "read": {"sre, harbour"}}
	code, text := r.post("/console/join/kubeconfig", form)
	for _, want := range []string{"Nothing has been saved yet", "https://192.0.2.7:6443", "harbour", "Bearer token",
		"(new account)"} {
		if code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%q is not in %d %s", want, code, text)
		}
	}
	if strings.Contains(text, "planted-credential") {
		t.Error("the page holds the credential")
	}
	if _, known := w.Post("/fairlead.admin.v1.AdminService/ListDynamicAccounts", "{}"); strings.Contains(known, "harbour") {
		t.Errorf("it was stored already: %s", known)
	}
	definition := regexp.MustCompile(`name="definition" value="([^"]+)"`).FindStringSubmatch(text)[1]
	code, text = r.post("/console/join/kubeconfig/store", url.Values{"definition": {definition}})
	if code != http.StatusOK ||
		!strings.Contains(text, "<h1>edge-harbour</h1>") || !strings.Contains(text, "Dynamic account") {
		t.Errorf("%d %s", code, text)
	}
	if _, known := w.Post("/fairlead.admin.v1.AdminService/ListDynamicAccounts", "{}"); !strings.Contains(known, `"sre"`) &&
		!strings.Contains(known, `\"sre\"`) {
		t.Errorf("its permissions were not stored: %s", known)
	}
	for what, c := range map[string]struct {
		change url.Values
		code   int
		says   string
	}{
		"no kubeconfig": {url.Values{"kubeconfig": {"kind: Pod"}}, http.StatusBadRequest, "not a valid kubeconfig"},
		"too much": {url.Values{"kubeconfig": {strings.Repeat("x", 3<<20)}}, http.StatusBadRequest,
			"larger than 2 MiB"},
		"an unknown context":  {url.Values{"context": {"other"}}, http.StatusBadRequest, "other"},
		"another team's name": {url.Values{"account": {"prod"}}, http.StatusForbidden, "requires the operator role"},
		"a definition by hand": {url.Values{"definition": {"e30"}}, http.StatusBadRequest,
			"submit the kubeconfig again"},
	} {
		changed, path := url.Values{}, "/console/join/kubeconfig"
		for key, value := range form {
			changed[key] = value
		}
		for key, value := range c.change {
			changed[key] = value
		}
		if changed.Has("definition") {
			path += "/store"
		}
		if code, text := r.post(path, changed); code != c.code || !strings.Contains(text, c.says) {
			t.Errorf("%s: %d %s", what, code, text)
		}
	}
	viewer := w.logIn(w.token("viewer", ""))
	if code, text := viewer.get("/console/join"); code != http.StatusForbidden || strings.Contains(text, "Add a cluster") {
		t.Errorf("a viewer is asked for a cluster: %d %s", code, text)
	}
	form = url.Values{"account": {"prod"}, "address": {"a:1"}}
	if code, _ := viewer.post("/console/join", form); code != http.StatusForbidden {
		t.Errorf("a viewer makes a token: %d", code)
	}
}
