package deck

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/chromium"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var screenshotDir = flag.String("pictures", "", "directory in which to save a screenshot of each page")

// pageScript defines the helpers of the expressions in this file. It records the plugin's uncaught errors and all
// blocked requests to other origins. Deck has uncaught errors of its own.
const pageScript = `window.pageErrors = [];
const recordError = (error) => /\/plugins\/deck\//.test(error?.stack) && pageErrors.push(error.stack);
addEventListener("error", (e) => recordError(e.error));
addEventListener("unhandledrejection", (e) => recordError(e.reason));
addEventListener("securitypolicyviolation", (e) => pageErrors.push("blocked " + e.blockedURI));
window.findVisible = (selector) => [...document.querySelectorAll(selector)].filter((e) => e.checkVisibility());
window.findBounds = (selector) => {
	const boxes = findVisible(selector).map((e) => e.getBoundingClientRect());
	const edge = (pick, side) => Math.round(pick(...boxes.map((box) => box[side])));
	const x = edge(Math.min, "left") - 8, y = edge(Math.min, "top") - 8;
	return {x, y, width: edge(Math.max, "right") + 8 - x, height: edge(Math.max, "bottom") + 8 - y, scale: 1};
};
window.clickFirst = (selector, text) => {
	const target = findVisible(selector).find((e) => !e.disabled && e.textContent.includes(text));
	if (!target) throw new Error("cannot click " + selector + " " + text);
	for (const type of ["mousedown", "mouseup", "click"]) {
		target.dispatchEvent(new MouseEvent(type, {bubbles: true, cancelable: true}));
	}
};`

// variant selects whether Deck loads the plugin. It is also the suffix of a screenshot's name.
type variant string

const (
	withPlugin    variant = "plugin"
	withoutPlugin variant = "stock"
)

// browser shows Deck to one user.
type browser struct {
	*fixture

	tab     context.Context
	user    string
	variant variant
}

// browse opens a page of the application as DeveloperUser.
func (f *fixture) browse(v variant, route string) *browser {
	f.t.Helper()
	return f.browseAs(testenv.DeveloperUser, v, route)
}

func (f *fixture) browseAs(user string, v variant, route string) *browser {
	t := f.t
	t.Helper()
	tab := chromium.Start(t)
	_, err := chromedp.Call(tab, page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: pageScript})
	must.NoError(t, err)
	b := &browser{fixture: f, tab: tab, user: user, variant: v}
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := b.text("body")
			t.Logf("page of %s (%s): %.4000s", user, v, text)
			b.saveScreenshot(t.Name())
		}
	})
	b.do(chromedp.EmulateViewport(1440, 1100))
	b.open(route)
	return b
}

func run[T any](b *browser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.tab, waitTimeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	_, err := run(b, chromedp.Steps(steps...))
	must.NoError(b.t, err)
}

// open loads Deck again, at a page of the application.
func (b *browser) open(route string) {
	b.t.Helper()
	address := b.Deck.URL + "/?user=" + b.user
	if b.variant == withoutPlugin {
		address += "&plugin=off"
	}
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(address+"#/applications/"+application+route))
}

// text returns the visible text of all elements that match selector, on one line.
func (b *browser) text(selector string) (string, error) {
	text, err := run(b, chromedp.Evaluate[string](
		fmt.Sprintf(`findVisible(%q).map((e) => e.innerText).join(" ")`, selector)))
	return strings.Join(strings.Fields(text), " "), err
}

// expect waits until the elements that match selector show all of wants at the same time.
func (b *browser) expect(selector string, wants ...string) {
	b.t.Helper()
	b.wait(func(context.Context) error {
		text, err := b.text(selector)
		for _, want := range wants {
			if err == nil && !strings.Contains(text, want) {
				return fmt.Errorf("%s does not show %q: %.2000q", selector, want, text)
			}
		}
		return err
	})
}

// expectAbsent fails the test if an element that matches selector shows unwanted now.
func (b *browser) expectAbsent(selector, unwanted string) {
	b.t.Helper()
	if text, err := b.text(selector); err != nil || strings.Contains(text, unwanted) {
		b.t.Errorf("%s must not show %q: %.2000q, %v", selector, unwanted, text, err)
	}
}

// click waits for a visible element that matches selector and contains text, and clicks it.
func (b *browser) click(selector, text string) {
	b.t.Helper()
	b.wait(func(context.Context) error {
		_, err := run(b, chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`clickFirst(%q, %q)`, selector, text)))
		return err
	})
}

// inspect checks that neither Deck nor the plugin has failed, and saves a screenshot.
func (b *browser) inspect(name string) {
	b.t.Helper()
	b.expectAbsent("body", "Oh dear")
	if failures, err := run(b, chromedp.Evaluate[[]string]("pageErrors")); err != nil || len(failures) > 0 {
		b.t.Errorf("%s: page errors: %q, %v", name, failures, err)
	}
	b.saveScreenshot(name)
}

// saveCropped saves a picture of the area around the elements that match selector.
func (b *browser) saveCropped(name, selector string) {
	b.t.Helper()
	if *screenshotDir == "" {
		return
	}
	bounds, err := run(b, chromedp.Evaluate[page.Viewport](fmt.Sprintf(`findBounds(%q)`, selector)))
	must.NoError(b.t, err)
	image, err := chromedp.Call(b.tab, page.CaptureScreenshot, page.CaptureScreenshotParams{Clip: &bounds})
	must.NoError(b.t, err)
	must.NoError(b.t, os.WriteFile(filepath.Join(*screenshotDir, name+".png"), image.Data, 0o644))
}

func (b *browser) saveScreenshot(name string) {
	b.t.Helper()
	if *screenshotDir == "" {
		return
	}
	image, err := run(b, chromedp.CaptureScreenshot())
	must.NoError(b.t, err)
	must.NoError(b.t, os.WriteFile(filepath.Join(*screenshotDir, name+"-"+string(b.variant)+".png"), image, 0o644))
}
