package console_test

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/chromium"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

var screenshotDir = flag.String("pictures", "", "directory in which to save a screenshot of each page")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// maliciousHTML is a cross-site scripting payload that an agent could send.
const maliciousHTML = `<img src=x onerror="document.title='taken'"><script>document.title='taken'</script>`

// fixture is a real bridge and database, to which tests connect fake agents.
type fixture struct {
	*bridgetest.Bridge

	t  *testing.T
	db *storetest.DB
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	d := storetest.Migrated(t)
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))}
	f.WaitForReady()
	f.ConnectFakePlugin()
	return f
}

// connectAgent connects a fake agent that serves the accounts and reports the given problems. It waits until the bridge
// lists the accounts.
func (f *fixture) connectAgent(name, version string, problems map[string]string, accounts ...string) *bridgetest.Agent {
	f.t.Helper()
	hello := bridgetest.NewHello(name, accounts...)
	hello.Agent.Version = version
	a := f.ConnectAgent(hello)
	for _, account := range accounts {
		a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{
			Account:       account,
			ServerVersion: "v1.34.2",
			Namespaces:    []string{"default", "shop"},
			Problem:       problems[account],
			ProblemCode:   string(codeOfProblem(problems[account])),
		}}})
	}
	go a.HandleFrames(func(*linkv1.SessionDown) *linkv1.SessionUp { return nil })
	f.WaitFor("the agent's accounts are connected and have their facts", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		type account struct{ Name, State, ServerVersion string }
		var list struct{ Accounts []account }
		return json.Unmarshal([]byte(body), &list) == nil && !slices.ContainsFunc(accounts, func(name string) bool {
			return !slices.Contains(list.Accounts, account{name, "connected", "v1.34.2"})
		})
	})
	return a
}

// createToken creates a user token.
func (f *fixture) createToken(role, accounts string) string {
	f.t.Helper()
	body := fmt.Sprintf(`{"role":%q}`, role)
	if accounts != "" {
		body = fmt.Sprintf(`{"role":%q,"accounts":[%q]}`, role, accounts)
	}
	_, response := f.Post("/fairlead.admin.v1.AdminService/CreateToken", body)
	_, token, _ := strings.Cut(response, `"token":"`)
	token, _, found := strings.Cut(token, `"`)
	if !found {
		f.t.Fatalf("no token: %s", response)
	}
	return token
}

func (f *fixture) adminToken() string {
	f.t.Helper()
	token, err := os.ReadFile(f.Config.Admin.TokenFile)
	if err != nil {
		f.t.Fatal(err)
	}
	return strings.TrimSpace(string(token))
}

// httpClient is an HTTP client with cookies, like a browser without JavaScript.
type httpClient struct {
	http.Client

	t   *testing.T
	url string
}

func (f *fixture) newClient() *httpClient {
	jar, _ := cookiejar.New(nil) // cookiejar.New never fails.
	r := &httpClient{t: f.t, url: f.URL, Client: http.Client{Jar: jar,
		Transport: &http.Transport{DisableKeepAlives: true}}}
	return r
}

// logIn returns a client that is logged in with token.
func (f *fixture) logIn(token string) *httpClient {
	f.t.Helper()
	r := f.newClient()
	if code, body := r.post("/console/login", url.Values{"token": {token}}); code != http.StatusOK ||
		!strings.Contains(body, "Log out") {
		f.t.Fatalf("login: %d %s", code, body)
	}
	return r
}

func (r *httpClient) get(path string) (code int, text string) {
	r.t.Helper()
	return r.send(http.MethodGet, path, "", nil)
}

func (r *httpClient) post(path string, form url.Values) (code int, text string) {
	r.t.Helper()
	return r.send(http.MethodPost, path, form.Encode(),
		http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Sec-Fetch-Site": {"same-origin"}})
}

func (r *httpClient) send(method, path, body string, header http.Header) (code int, text string) {
	r.t.Helper()
	request, err := http.NewRequestWithContext(r.t.Context(), method, r.url+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	if header != nil {
		request.Header = header
	}
	response, err := r.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return response.StatusCode, string(content)
}

// browser is a Chromium tab with the console open.
type browser struct {
	context.Context

	t   *testing.T
	url string
}

// requireBrowser skips the test if it cannot use a browser. Call it before any expensive setup.
func requireBrowser(t *testing.T) {
	t.Helper()
	testenv.Chromium(t)
}

// startBrowser starts Chromium and logs in with token.
func (f *fixture) startBrowser(token string) *browser {
	f.t.Helper()
	ctx := chromium.Start(f.t, chromedp.WindowSize(1360, 900), chromedp.Flag("hide-scrollbars", true),
		chromedp.Flag("force-prefers-reduced-motion", true)) // Without a GPU, one animation keeps a core busy.
	b := &browser{ctx, f.t, f.URL}
	b.do(chromedp.Navigate(f.URL+"/"), chromedp.WaitVisible(chromedp.ID("token")),
		chromedp.Focus(chromedp.ID("token")), paste(token), chromedp.Click(chromedp.CSS(".login button")),
		chromedp.WaitVisible(chromedp.CSS(".who")))
	return b
}

// paste inserts text into the focused input. Typing it would render the page again for each character.
func paste(text string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.InsertText, input.InsertTextParams{Text: text})
		return err
	})
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b, time.Minute)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.fail(err)
	}
}

// fail stops the test and prints the page's text.
func (b *browser) fail(err error) {
	b.t.Helper()
	// The text is only for diagnostics, so errors are ignored.
	text, _ := chromedp.Run(b, chromedp.Evaluate[string]("location.href + document.body.innerText"))
	b.t.Fatalf("%v; page text: %.3000s", err, text)
}

// open navigates to a path and waits for the page's heading.
func (b *browser) open(path string) {
	b.t.Helper()
	b.do(chromedp.Navigate(b.url+path), chromedp.WaitVisible("h1"))
}

// evaluate returns the value of a JavaScript expression.
func evaluate[T any](b *browser, expression string) T {
	b.t.Helper()
	value, err := chromedp.Run(b, chromedp.Evaluate[T](expression))
	if err != nil {
		b.fail(err)
	}
	return value
}

// waitFor waits until a JavaScript expression is true.
func (b *browser) waitFor(expression string) {
	b.t.Helper()
	if _, err := chromedp.Run(b, chromedp.Poll[bool](expression, chromedp.WithPollingInterval(20*time.Millisecond),
		chromedp.WithPollingTimeout(50*time.Second))); err != nil {
		b.fail(fmt.Errorf("%s: %w", expression, err))
	}
}

// saveScreenshots saves wide and narrow screenshots in both color schemes, if -pictures is set.
func (b *browser) saveScreenshots(name string) {
	b.t.Helper()
	if *screenshotDir == "" {
		return
	}
	for _, width := range []int64{1440, 390} {
		for _, scheme := range []string{"light", "dark"} {
			b.screenshot(filepath.Join(*screenshotDir, fmt.Sprintf("%s-%d-%s.png", name, width, scheme)), width, 0,
				scheme, 1)
		}
	}
	b.do(chromedp.ResetViewport())
}

// screenshot writes a screenshot to file. A height of 0 captures the whole page.
func (b *browser) screenshot(file string, width, height int64, scheme string, scale float64) {
	b.t.Helper()
	b.setColorScheme(scheme)
	b.do(chromedp.EmulateViewport(width, cmp.Or(height, 860), chromedp.EmulateScale(scale)),
		chromedp.Sleep(300*time.Millisecond))
	capture := chromedp.CaptureScreenshot()
	if height == 0 {
		capture = chromedp.FullScreenshot(100)
	}
	content, err := chromedp.Run(b, capture)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// setColorScheme emulates a preference for the "light" or "dark" color scheme.
func (b *browser) setColorScheme(scheme string) {
	b.t.Helper()
	b.do(chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		return err
	}))
}

// codeOfProblem returns the reason code that an agent would send with one of the tests' messages.
func codeOfProblem(message string) reasoncode.Code {
	switch {
	case strings.Contains(message, "Unauthorized"):
		return reasoncode.Unauthorized
	case strings.Contains(message, "forbidden"):
		return reasoncode.Forbidden
	}
	return ""
}
