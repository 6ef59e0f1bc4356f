package deck_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/internal/testing/chromium"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/testenv"
)

const browserTimeout = 2 * time.Minute

type reactVersion struct{ name, packageSuffix string }

// reactVersions returns the major versions of React in supported Decks.
func reactVersions() []reactVersion { return []reactVersion{{"17", ""}, {"16", "-16"}} }

// browser is a Chromium tab with the fake Deck of testdata/fake-deck.js, whose variables the tests' scripts use.
type browser struct {
	*testing.T

	tab context.Context
	url string
}

func startBrowser(t *testing.T) browser {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir("testdata")))
	modules := testenv.NodeModules(t)
	serveDirectory := func(path, dir string) {
		mux.Handle(path, http.StripPrefix(path, http.FileServer(http.Dir(dir))))
	}
	serveDirectory("/node_modules/", modules)
	for _, react := range reactVersions() {
		serveDirectory("/"+react.name+"/", "testdata")
		for _, library := range []string{"react", "react-dom"} {
			serveDirectory("/"+react.name+"/"+library+"/", filepath.Join(modules, library+react.packageSuffix, "umd"))
		}
	}
	mux.HandleFunc("/index.js", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = w.Write(deck.Script())
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	return browser{t, chromium.Start(t), server.URL}
}

// test runs a subtest for each version of React, on a new page with the plugin loaded. It fails if the page logs
// an error.
func (b browser) test(name string, run func(browser)) { b.testWithSetup(name, "", run) }

// testWithSetup is like test, but runs a script before the plugin loads.
func (b browser) testWithSetup(name, setup string, run func(browser)) {
	for _, react := range reactVersions() {
		b.Run(name+"/React "+react.name, func(t *testing.T) {
			tab, cancel := context.WithTimeout(b.tab, browserTimeout)
			defer cancel()
			b := browser{t, tab, b.url}
			must.NoError(t, chromedp.Do(tab, chromedp.Navigate(b.url+"/"+react.name+"/")))
			b.wantValue("parseInt(ReactDOM.version)", react.name)
			b.do(setup + `; await (await import("/index.js")).plugin.initialize()`)
			run(b)
			b.wantValue("errors", "")
		})
	}
}

// evaluate returns the value of an expression or promise as a string.
func (b browser) evaluate(expression string) string {
	b.Helper()
	value, err := chromedp.Run(b.tab,
		chromedp.Evaluate[string]("Promise.resolve("+expression+").then(String)", chromedp.EvalAwaitPromise))
	must.NoError(b, err)
	return value
}

// do runs a script, and waits until React has rendered its effects.
func (b browser) do(script string) {
	b.Helper()
	b.evaluate("act(async () => {" + script + "})")
}

func (b browser) advanceClock(d time.Duration) {
	b.Helper()
	b.evaluate(fmt.Sprintf("advance(%v)", d.Seconds()))
}

func (b browser) click(label string) {
	b.Helper()
	b.do(fmt.Sprintf(`[...document.querySelectorAll("button")].find((b) => b.textContent === %q).click()`, label))
}

func (b browser) serve(path string, response *clouddriverv1.GetDeckViewResponse) {
	b.Helper()
	body, err := protojson.Marshal(response)
	must.NoError(b, err)
	b.serveRaw(path, string(body))
}

// serveRaw sets a response of the fake Gate to a JavaScript expression. A number is an HTTP status.
func (b browser) serveRaw(path, expression string) {
	b.Helper()
	b.do(fmt.Sprintf("responses[%q] = %s", path, expression))
}

func (b browser) text() string {
	b.Helper()
	return strings.Join(strings.Fields(b.evaluate("document.body.innerText")), " ")
}

// wantText checks that the page shows the texts in this order, and that it is readable.
func (b browser) wantText(texts ...string) {
	b.Helper()
	b.wantReadable()
	rest := b.text()
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			b.Fatalf("%q is missing or out of order: %.3000s", text, b.text())
		}
	}
}

func (b browser) wantNoText(texts ...string) {
	b.Helper()
	page := b.text()
	for _, text := range texts {
		if strings.Contains(page, text) {
			b.Errorf("the page shows %q: %.3000s", text, page)
		}
	}
}

func (b browser) wantValue(expression string, want any) {
	b.Helper()
	if got := b.evaluate(expression); got != fmt.Sprint(want) {
		b.Errorf("%s = %s, want %v", expression, got, want)
	}
}

func (b browser) wantElements(selector string, count int) {
	b.Helper()
	b.wantValue(fmt.Sprintf("document.querySelectorAll(%q).length", selector), count)
}

// wantRequests checks the number of requests in the next period.
func (b browser) wantRequests(period time.Duration, count int) {
	b.Helper()
	b.do("requests.length = 0")
	b.advanceClock(period)
	b.wantValue("requests.length", count)
}

// wantReadable checks the contrast of the plugin's colors in each of Deck's themes.
func (b browser) wantReadable() {
	b.Helper()
	if problems := b.evaluate("findLowContrast()"); problems != "" {
		b.Errorf("the contrast is too low:\n%s", problems)
	}
}

// wantAccessible runs axe-core, and checks that the content fits Deck's narrowest panel.
func (b browser) wantAccessible() {
	b.Helper()
	chromium.LoadAxe(b.tab, b)
	b.wantValue(`axe.run("main", {resultTypes: ["violations"]}).then((r) =>
		r.violations.map((v) => v.nodes[0].html + v.nodes[0].failureSummary))`, "")
	b.wantValue(`document.querySelector("main").scrollWidth - document.querySelector("main").clientWidth`, 0)
}
