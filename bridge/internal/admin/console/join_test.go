package console_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
)

func TestWizard_ShowsManifestAndWaitsForAgent(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	b := f.startBrowser(f.adminToken())
	b.do(chromedp.Click(`//nav//a[text()="Add a cluster"]`), chromedp.WaitVisible(chromedp.ID("unrestricted")))
	b.saveScreenshots("join")
	b.do(chromedp.SendKeys(chromedp.ID("account"), "prod-eu"),
		chromedp.SendKeys(chromedp.ID("address"), "bridges.example.com:9091"),
		chromedp.SendKeys(chromedp.ID("registry"), "registry.example.com/fairlead"),
		chromedp.SendKeys(chromedp.ID("read"), `Platform Team, "cn=dev,ou=groups"`),
		chromedp.SendKeys(chromedp.ID("labels"), "env=prod\nnote=</pre>"+maliciousHTML),
		chromedp.SendKeys(chromedp.ID("enroll-within"), "7"))
	b.waitFor(`!document.getElementById("unrestricted").checkVisibility()`)
	b.do(chromedp.Click(chromedp.CSS("[name=rights][value=view]")), chromedp.Click(chromedp.CSS(".form summary")),
		chromedp.Click(chromedp.CSS("[name=openshift]")), chromedp.Click(chromedp.CSS(".form .button")),
		chromedp.WaitVisible(chromedp.ID("arrival")))
	// This is the text that the Copy button copies.
	script := evaluate[string](b,
		`document.getElementById(document.querySelector("[data-copy]").dataset.copy).textContent`)
	for _, want := range []string{"apiVersion: v1\nkind: Namespace", `grpc: "bridges.example.com:9091"`,
		"image: registry.example.com/fairlead/fairlead-agent:", `READ: ["Platform Team", "cn=dev,ou=groups"]`,
		`"env": "prod"`, strconv.Quote("</pre>" + maliciousHTML)} {
		if !strings.Contains(script, want) {
			t.Errorf("%s is not in %s", want, script)
		}
	}
	for _, unwanted := range []string{"runAsUser", "patch", "EOF"} {
		if strings.Contains(script, unwanted) {
			t.Errorf("%s is in %s", unwanted, script)
		}
	}
	if evaluate[bool](b, `document.querySelector("main img") !== null || document.title === "taken"`) {
		t.Error("a label was rendered as HTML")
	}
	if alert := evaluate[string](b, `document.querySelector(".alert")?.innerText ?? ""`); !strings.Contains(alert,
		"the bridge certificate is not valid for bridges.example.com") {
		t.Errorf("the warning is %q", alert)
	}
	if _, tokens := f.Post(listTokens, "{}"); !strings.Contains(tokens, `"expires":"`) ||
		!strings.Contains(tokens, `"uses":1`) {
		t.Errorf("the token has no enrollment window: %s", tokens)
	}
	b.saveScreenshots("joined")
	if evaluate[bool](b, `document.querySelector(".arrival.here") !== null`) {
		t.Error("the page shows success before the agent connected")
	}
	f.ConnectAgent(bridgetest.NewHello("agent-eu", "prod-eu"))
	b.waitFor(`document.querySelector(".arrival.here")?.innerText.includes("prod-eu is connected through agent agent-eu")`)
	b.saveScreenshots("arrived")
}

const listTokens = "/fairlead.admin.v1.AdminService/ListTokens"

func TestWizard_ShowsSelectedMethodAtEveryLevel(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.logIn(f.adminToken())
	for _, level := range []string{"view", "deploy", "admin"} {
		for _, method := range []string{"kubectl", "Helm", "kustomize"} {
			code, text := r.post("/console/join",
				url.Values{"account": {"prod"}, "address": {"a:1"}, "rights": {level}, "way": {method}})
			for _, want := range []string{"<h2>" + method + `</h2><button data-copy="script">`, "every Spinnaker user",
				"are not published", "The agent must enroll by"} {
				if code != http.StatusOK || !strings.Contains(text, want) {
					t.Errorf("%s, %s: status %d, and the page lacks %q", level, method, code, want)
				}
			}
		}
	}
}

func TestWizard_CreatesNoTokenUntilInputIsValidAndConfirmed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent-eu", "v1", nil, "prod-eu")
	r := f.logIn(f.adminToken())
	for _, test := range []struct {
		field, value, want string
		code               int
	}{
		{"labels", "prod", "expected KEY=VALUE", http.StatusBadRequest},
		{"read", `a"b`, "invalid roles", http.StatusBadRequest},
		{"enroll-within", "soon", "soon", http.StatusBadRequest},
		{"enroll-within", "0s", "invalid enrollment window", http.StatusBadRequest},
		{"way", "ftp", "invalid install method", http.StatusBadRequest},
		{"registry", maliciousHTML, "invalid registry", http.StatusBadRequest},
		{"confirmed", "", "already exists", http.StatusConflict},
		{"confirmed", "prod-us", "already exists", http.StatusConflict},
		{"confirmed", "prod-eu", "flt_", http.StatusOK},
	} {
		code, text := r.post("/console/join",
			url.Values{"account": {"prod-eu"}, "address": {"a:1"}, test.field: {test.value}})
		if code != test.code || !strings.Contains(text, test.want) || strings.Contains(text, "<img src=x") {
			t.Errorf("%+v: %d %s", test, code, text)
		}
		if _, tokens := f.Post(listTokens, "{}"); strings.Contains(tokens, "agent join") != (code == http.StatusOK) {
			t.Errorf("%+v: the tokens are %s", test, tokens)
		}
		// The previous agent is connected, so waiting for the account would report a false success.
		if strings.Contains(text, `id="arrival"`) {
			t.Errorf("%+v: the page waits for an account that is already connected", test)
		}
	}
}

func TestKubeconfigPreview_WarnsAboutMissingAgentAndOpenAccess(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.logIn(f.adminToken())
	form := url.Values{"account": {"edge"}, "kubeconfig": {kubeconfig}}
	const noAgent, open = "No agent can serve this account", "Every Spinnaker user can deploy"
	if _, text := r.post("/console/join/kubeconfig", form); !strings.Contains(text, noAgent) ||
		!strings.Contains(text, open) {
		t.Errorf("a warning is missing: %s", text)
	}
	hello := bridgetest.NewHello("agent-edge")
	hello.Agent.Zone = "eu"
	f.ConnectAgent(hello)
	form.Set("write", "Platform Team")
	f.WaitFor("the preview has no warning", func() bool {
		_, text := r.post("/console/join/kubeconfig", form)
		return strings.Contains(text, "<code>Platform Team</code>") && !strings.Contains(text, `role="alert"`)
	})
	form.Set("zone", "us")
	if _, text := r.post("/console/join/kubeconfig", form); !strings.Contains(text, "no agent is connected in zone") {
		t.Errorf("the zone warning is missing: %s", text)
	}
}

const kubeconfig = `apiVersion: v1
kind: Config
current-context: edge
contexts: [{name: edge, context: {cluster: harbour, user: deployer}}]
clusters: [{name: harbour, cluster: {server: "https://192.0.2.7:6443"}}]
users: [{name: deployer, user: {token: planted-credential}}]
`

func TestKubeconfigForm_PreviewsBeforeStoring(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.logIn(f.createToken("account-manager", "edge-*"))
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
	if _, stored := f.Post("/fairlead.admin.v1.AdminService/ListDynamicAccounts", "{}"); strings.Contains(stored, "harbour") {
		t.Errorf("it was stored already: %s", stored)
	}
	definition := regexp.MustCompile(`name="definition" value="([^"]+)"`).FindStringSubmatch(text)[1]
	code, text = r.post("/console/join/kubeconfig/store", url.Values{"definition": {definition}})
	if code != http.StatusOK ||
		!strings.Contains(text, "<h1>edge-harbour</h1>") || !strings.Contains(text, "Dynamic account") {
		t.Errorf("%d %s", code, text)
	}
	if _, stored := f.Post("/fairlead.admin.v1.AdminService/ListDynamicAccounts", "{}"); !strings.Contains(stored, `"sre"`) &&
		!strings.Contains(stored, `\"sre\"`) {
		t.Errorf("its permissions were not stored: %s", stored)
	}
	for name, c := range map[string]struct {
		change url.Values
		code   int
		says   string
	}{
		"no kubeconfig": {url.Values{"kubeconfig": {"kind: Pod"}}, http.StatusBadRequest, "not a valid kubeconfig"},
		"too large": {url.Values{"kubeconfig": {strings.Repeat("x", 3<<20)}}, http.StatusBadRequest,
			"larger than 2 MiB"},
		"an unknown context":  {url.Values{"context": {"other"}}, http.StatusBadRequest, "other"},
		"another team's name": {url.Values{"account": {"prod"}}, http.StatusForbidden, "requires the operator role"},
		"unencrypted definition": {url.Values{"definition": {"e30"}}, http.StatusBadRequest,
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
			t.Errorf("%s: %d %s", name, code, text)
		}
	}
	viewer := f.logIn(f.createToken("viewer", ""))
	if code, text := viewer.get("/console/join"); code != http.StatusForbidden || strings.Contains(text, "Add a cluster") {
		t.Errorf("a viewer can open the wizard: %d %s", code, text)
	}
	form = url.Values{"account": {"prod"}, "address": {"a:1"}}
	if code, _ := viewer.post("/console/join", form); code != http.StatusForbidden {
		t.Errorf("a viewer created a token: %d", code)
	}
}

func TestConsole_KeepsAccountNamesAsText(t *testing.T) {
	t.Parallel()
	const name = `ops@eks:zürich+1 & <img src=x> #2`
	f := newFixture(t)
	r := f.logIn(f.adminToken())
	// followLink returns the page that the first matching attribute of a page points to.
	followLink := func(page, attribute string) string {
		t.Helper()
		match := regexp.MustCompile(attribute).FindStringSubmatch(page)
		if match == nil || strings.Contains(page, "<img src=x") {
			t.Fatalf("want %s and no image in %s", attribute, page)
		}
		code, text := r.get(html.UnescapeString(match[1]))
		if code != http.StatusOK || !strings.Contains(html.UnescapeString(text), name) {
			t.Fatalf("%s: %d %s", match[1], code, text)
		}
		return text
	}
	_, joined := r.post("/console/join", url.Values{"account": {name}, "address": {"a:1"}})
	f.connectAgent("agent-eu", "v1", nil, name)
	followLink(followLink(joined, `data-from="([^"]+)"`), `data-from="([^"]+)"`)
	_, list := r.get("/console/accounts")
	followLink(list, `href="(/console/accounts/[^"]+)"`)

	r.previewAndConfirm("/console/set-group", url.Values{"name": {"EU shops"}, "accounts": {name + ", other"}})
	if code, text := r.get("/console/groups/EU%20shops"); code != http.StatusOK ||
		!strings.Contains(text, `href="/console/accounts/ops@eks`) {
		t.Errorf("the group does not list its member: %d %s", code, text)
	}
}
