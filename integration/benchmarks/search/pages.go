package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// warmRounds is how often each page is requested once the index is loaded.
	warmRounds = 10
	// loadingNotice is on each page with incomplete results.
	loadingNotice = "The bridge is loading its index"
)

// coveragePattern matches the number of accounts on a page with incomplete results.
var coveragePattern = regexp.MustCompile(`cover only (\d+ of \d+) accounts`)

// page is a console page.
type page struct {
	name, path string
	// want is text that the page has once the index is loaded. row is text that only a row of results has. It is empty
	// if the page has no results.
	want, row string
}

func (b *bench) pages() []page {
	const accountRow, resourceRow = `<a class="member"`, `<a href="/console/resources/`
	regional := regionalApplication(variantOf(b.accounts-1).region, 1)
	return []page{
		{"an application in one region", "/console/applications/" + regional, "2.4.1 in ", accountRow},
		{"an application in all accounts", "/console/applications/" + globalApplication, "2.4.1 in ", accountRow},
		// An application without indexed workloads has an empty health bar.
		{"the list of applications", "/console/applications", "CrashLoopBackOff", `<rect class="good"`},
		{"a search for an image", "/console/search?q=" + globalApplication + ":2.4.1", "Workloads", resourceRow},
		{"a search that matches everything", "/console/search?q=team", "Namespaces", resourceRow},
		{"a search for a workload in one region", "/console/search?q=" + regional, "Workloads", resourceRow},
		{"a search that matches nothing", "/console/search?q=does-not-exist", "Nothing matches", ""},
	}
}

// consoleClient is a logged-in user of the console.
type consoleClient struct {
	client *http.Client
	url    string
}

func logIn(ctx context.Context, bridge testenv.Bridge) (*consoleClient, error) {
	token, err := os.ReadFile(bridge.AdminTokenFile)
	if err != nil {
		return nil, err
	}
	jar, _ := cookiejar.New(nil) // cookiejar.New never fails.
	c := &consoleClient{client: &http.Client{Jar: jar, Timeout: time.Minute}, url: bridge.Admin}
	// The default target, the Fleet page, would load the index.
	form := url.Values{"token": {strings.TrimSpace(string(token))}, "to": {"/console/search"}}
	_, err = c.send(ctx, http.MethodPost, "/console/login", form.Encode())
	return c, err
}

func (c *consoleClient) send(ctx context.Context, method, path, form string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(form))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := c.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && (response.StatusCode != http.StatusOK || !strings.Contains(string(body), "Log out")) {
		err = fmt.Errorf("%s %s: %s: %.2000s", method, path, response.Status, body)
	}
	return string(body), err
}

// pageLoad is the result of loading a page.
type pageLoad struct {
	// milliseconds is the time until the last byte.
	milliseconds float64
	// isPartial is true if the page says that it is incomplete. coverage is then a text such as "25 of 200", or empty
	// if the bridge has not listed the accounts yet.
	isPartial bool
	coverage  string
	// hasContent is true if the page has rows. A page without results must cover at least one account instead.
	hasContent bool
}

// load loads a page. A complete page must have the expected content.
func (c *consoleClient) load(ctx context.Context, p page) (pageLoad, error) {
	start := time.Now()
	body, err := c.send(ctx, http.MethodGet, p.path, "")
	l := pageLoad{milliseconds: 1000 * time.Since(start).Seconds(), isPartial: strings.Contains(body, loadingNotice)}
	if match := coveragePattern.FindStringSubmatch(body); match != nil {
		l.coverage = match[1]
	}
	l.hasContent = strings.Contains(body, p.row) &&
		(!l.isPartial || l.coverage != "" && !strings.HasPrefix(l.coverage, "0 "))
	if err == nil && !l.isPartial && (!l.hasContent || !strings.Contains(body, p.want)) {
		err = fmt.Errorf("%s lacks %q or %q", p.path, p.want, p.row)
	}
	return l, err
}

func (b *bench) recordLatency(description string, milliseconds float64) {
	b.Record(measurement.Measurement{Description: description, Value: milliseconds, Unit: "ms", Target: "≤ 1 s",
		Met: measurement.AtMost(milliseconds, 1000)})
}

// measureColdPages measures the time until each page has content, as the first page that a new bridge serves. It
// reloads a page that has none.
func (b *bench) measureColdPages(ctx context.Context) error {
	for _, p := range b.pages() {
		if err := b.restartBridge(ctx); err != nil {
			return err
		}
		var l pageLoad
		start := time.Now()
		for !l.hasContent {
			var err error
			if l, err = b.console.load(ctx, p); err != nil {
				return err
			}
		}
		b.recordLatency(fmt.Sprintf("cold: first content of %s (%s accounts)", p.name, cmp.Or(l.coverage, "all")),
			1000*time.Since(start).Seconds())
	}
	return nil
}

// measureLoad measures how long a new bridge takes to complete the first page, and then a search.
func (b *bench) measureLoad(ctx context.Context) error {
	if err := errors.Join(b.restartBridge(ctx), b.awaitAgent(ctx)); err != nil {
		return err
	}
	start, first := time.Now(), b.pages()[0]
	for l := (pageLoad{isPartial: true}); l.isPartial; {
		var err error
		if l, err = b.console.load(ctx, first); err != nil {
			return err
		}
	}
	b.Record(measurement.Measurement{Description: "cold: until " + first.name + " is complete",
		Value: time.Since(start).Seconds(), Unit: "s"})
	if err := b.awaitIndex(ctx); err != nil {
		return err
	}
	b.Record(measurement.Measurement{
		Description: "cold: until a search is complete", Value: time.Since(start).Seconds(), Unit: "s",
	})
	return nil
}

// awaitIndex repeats a search until the index is loaded, and verifies the search's counts. The loop needs no delay,
// because the bridge holds each request while it loads.
func (b *bench) awaitIndex(ctx context.Context) error {
	for {
		r, err := b.admin.SearchResources(ctx,
			connect.NewRequest(&adminv1.SearchResourcesRequest{Query: "/" + globalApplication + ":"}))
		if err != nil {
			return err
		}
		if status := r.Msg.GetStatus(); !status.GetLoading() {
			if !status.GetComplete() || int(r.Msg.GetTotalPods()) != b.accounts*podsPerApplication {
				return fmt.Errorf("the search found %d of %d pods: %v", r.Msg.GetTotalPods(),
					b.accounts*podsPerApplication, status)
			}
			return nil
		}
	}
}

func (b *bench) measureWarmPages(ctx context.Context) error {
	for _, p := range b.pages() {
		var times []float64
		for range warmRounds {
			l, err := b.console.load(ctx, p)
			if err != nil {
				return err
			}
			if l.isPartial {
				return fmt.Errorf("%s is incomplete after the index has loaded", p.path)
			}
			times = append(times, l.milliseconds)
		}
		b.recordLatency(fmt.Sprintf("warm: %s, slowest of %d", p.name, warmRounds), slices.Max(times))
	}
	return nil
}

// recordMemory records the peak resident memory of the bridge process that loaded the index.
func (b *bench) recordMemory(ctx context.Context) error {
	components, err := b.env.Status(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(components, func(c testenv.ComponentStatus) bool {
		return strings.HasPrefix(c.Name, "bridge")
	})
	if i < 0 {
		return fmt.Errorf("the environment has no bridge: %v", components)
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", components[i].PID))
	if err != nil {
		return err
	}
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	value, _, _ = strings.Cut(value, "kB")
	peakKiB, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
	if err != nil {
		return fmt.Errorf("cannot read the bridge's peak memory: %w", err)
	}
	b.Record(measurement.Measurement{Description: "peak memory of the bridge", Value: peakKiB / 1024, Unit: "MiB",
		Target: fmt.Sprintf("≤ %d MiB", setup.BridgeMemoryLimitMiB),
		Met:    measurement.AtMost(peakKiB/1024, setup.BridgeMemoryLimitMiB)})
	return nil
}
