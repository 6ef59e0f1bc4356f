package console_test

import (
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// This file has the helpers that the tests of the group forms, freezes and administration pages share.

// callAdmin calls a procedure of the admin API as an operator, and returns the response.
func (f *fixture) callAdmin(procedure string, request map[string]any) string {
	f.t.Helper()
	content, err := json.Marshal(request)
	must.NoError(f.t, err)
	code, body := f.Post("/fairlead.admin.v1.AdminService/"+procedure, string(content))
	if code != http.StatusOK {
		f.t.Fatalf("%s: %d %s", procedure, code, body)
	}
	return body
}

func (f *fixture) saveGroup(definition string) {
	f.t.Helper()
	f.callAdmin("SetGroup", map[string]any{"definition": definition})
}

var confirmButtonPattern = regexp.MustCompile(`name="confirm" value="(\w+)"`)

// previewAndConfirm submits a form, and submits it again with the button of its preview.
func (r *httpClient) previewAndConfirm(path string, form url.Values) (code int, text string) {
	r.t.Helper()
	code, text = r.post(path, form)
	match := confirmButtonPattern.FindStringSubmatch(text)
	if match == nil {
		r.t.Fatalf("%s has no preview: %d %s", path, code, text)
	}
	form = maps.Clone(form)
	form.Set("confirm", match[1])
	return r.post(path, form)
}

// expectGet checks the status of a page and its HTML. A text that starts with "!" must be absent.
func (r *httpClient) expectGet(path string, status int, texts ...string) {
	r.t.Helper()
	code, page := r.get(path)
	r.checkResponse("GET "+path, code, status, page, texts)
}

// expectPost is like expectGet, but submits a form that is given as a query string.
func (r *httpClient) expectPost(path, query string, status int, texts ...string) {
	r.t.Helper()
	form, err := url.ParseQuery(query)
	must.NoError(r.t, err)
	code, page := r.post(path, form)
	r.checkResponse("POST "+path+" "+query, code, status, page, texts)
}

func (r *httpClient) checkResponse(request string, code, status int, page string, texts []string) {
	r.t.Helper()
	_, page, _ = strings.Cut(html.UnescapeString(page), "<main")
	if problems := findTextProblems(page, texts); code != status || len(problems) > 0 {
		r.t.Errorf("%s: got status %d, want %d and %q in %.4000s", request, code, status, problems, page)
	}
}

// findTextProblems returns the texts that a page lacks, and those with a "!" that it has.
func findTextProblems(page string, texts []string) (problems []string) {
	for _, text := range texts {
		if wanted, isForbidden := strings.CutPrefix(text, "!"); strings.Contains(page, wanted) == isForbidden {
			problems = append(problems, text)
		}
	}
	return problems
}

// expectVisible checks the visible text of an element, in which runs of white space count as one space. A text that
// starts with "!" must be absent.
func (b *browser) expectVisible(selector string, texts ...string) {
	b.t.Helper()
	b.do(chromedp.WaitVisible(chromedp.CSS(selector)))
	text := strings.Join(strings.Fields(evaluate[string](b, "document.querySelector(`"+selector+"`).innerText")), " ")
	if problems := findTextProblems(text, texts); len(problems) > 0 {
		b.t.Errorf("%s: want %q in %.3000s", selector, problems, text)
	}
}

// fillIn replaces the text of inputs. Its arguments are pairs of an ID and a text.
func (b *browser) fillIn(pairs ...string) {
	b.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		b.do(chromedp.Evaluate[chromedp.Void](`document.getElementById("`+pairs[i]+`").select()`),
			chromedp.Focus(chromedp.ID(pairs[i]), chromedp.NodeVisible), paste(pairs[i+1]))
	}
}

// clickAndLoad clicks an element, and waits until the next page has loaded.
func (b *browser) clickAndLoad(selector string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](`document.documentElement.dataset.previous = ""; void 0`))
	clickLive(b, chromedp.CSS(selector))
	b.waitForNextPage()
}

// waitForNextPage polls from the test, because a poll in the page would end with the navigation.
func (b *browser) waitForNextPage() {
	b.t.Helper()
	must.Eventually(b.t, time.Minute, "the next page has loaded", func() bool {
		isLoaded, err := chromedp.Run(b, chromedp.Evaluate[bool](
			`document.readyState === "complete" && !("previous" in document.documentElement.dataset)`))
		return err == nil && isLoaded
	})
}

// inspect checks the accessibility of the current page and its width on a phone, and saves screenshots.
func (b *browser) inspect(name string) {
	b.t.Helper()
	b.checkAccessibility("light")
	b.do(chromedp.EmulateViewport(390, 860))
	if width := evaluate[int](b, `document.documentElement.scrollWidth`); width > 390 {
		b.t.Errorf("%s is %d pixels wide on a screen of 390", name, width)
	}
	b.do(chromedp.ResetViewport())
	b.saveScreenshots(name)
}
