package search

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// warmRounds is how often each page is requested once the index is loaded.
	warmRounds = 10
	// loadingNotice is on each page with incomplete results.
	loadingNotice = "The bridge is loading its index"
)

// page is a console page. want is text that the page has once the index is loaded.
type page struct{ name, path, want string }

func (b *bench) pages() []page {
	lastRegion := variantOf(b.accounts - 1).region
	return []page{
		{"an application in one region", "/console/applications/" + regionalApplication(lastRegion, 1), "2.4.1 in "},
		{"an application in all accounts", "/console/applications/" + globalApplication, "2.4.1 in "},
		{"the list of applications", "/console/applications", "CrashLoopBackOff"},
		{"a search for an image", "/console/search?q=" + globalApplication + ":2.4.1", "Workloads"},
		{"a search that matches everything", "/console/search?q=team", "Namespaces"},
		{"a search that matches nothing", "/console/search?q=does-not-exist", "Nothing matches"},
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

// load returns the time until the last byte of a page, and reports whether the page says that it is incomplete. A
// complete page must have the expected content.
func (c *consoleClient) load(ctx context.Context, p page) (milliseconds float64, isPartial bool, err error) {
	start := time.Now()
	body, err := c.send(ctx, http.MethodGet, p.path, "")
	milliseconds, isPartial = 1000*time.Since(start).Seconds(), strings.Contains(body, loadingNotice)
	if err == nil && !isPartial && !strings.Contains(body, p.want) {
		err = fmt.Errorf("%s lacks %q", p.path, p.want)
	}
	return milliseconds, isPartial, err
}

func (b *bench) recordLatency(description string, milliseconds float64) {
	b.Record(figure.Measurement{Description: description, Value: milliseconds, Unit: "ms", Target: "≤ 1 s",
		Met: figure.AtMost(milliseconds, 1000)})
}

// measureColdPages measures each page as the first request to a new bridge.
func (b *bench) measureColdPages(ctx context.Context) error {
	for _, p := range b.pages() {
		if err := b.restartBridge(ctx); err != nil {
			return err
		}
		milliseconds, isPartial, err := b.console.load(ctx, p)
		if err != nil {
			return err
		}
		state := "complete"
		if isPartial {
			state = "partial"
		}
		b.recordLatency(fmt.Sprintf("cold: %s (%s)", p.name, state), milliseconds)
	}
	return nil
}

// measureLoad measures how long a new bridge takes to complete the first page, and then a search. It verifies the
// search's counts.
func (b *bench) measureLoad(ctx context.Context) error {
	if err := b.restartBridge(ctx); err != nil {
		return err
	}
	start, first := time.Now(), b.pages()[0]
	for isPartial := true; isPartial; {
		var err error
		if _, isPartial, err = b.console.load(ctx, first); err != nil {
			return err
		}
	}
	b.Record(figure.Measurement{Description: "cold: until " + first.name + " is complete",
		Value: time.Since(start).Seconds(), Unit: "s"})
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
			b.Record(figure.Measurement{Description: "cold: until a search is complete",
				Value: time.Since(start).Seconds(), Unit: "s"})
			return nil
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (b *bench) measureWarmPages(ctx context.Context) error {
	for _, p := range b.pages() {
		var times []float64
		for range warmRounds {
			milliseconds, isPartial, err := b.console.load(ctx, p)
			if err != nil {
				return err
			}
			if isPartial {
				return fmt.Errorf("%s is incomplete after the index has loaded", p.path)
			}
			times = append(times, milliseconds)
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
	b.Record(figure.Measurement{Description: "peak memory of the bridge", Value: peakKiB / 1024, Unit: "MiB",
		Target: fmt.Sprintf("≤ %d MiB", setup.BridgeMemoryLimitMiB),
		Met:    figure.AtMost(peakKiB/1024, setup.BridgeMemoryLimitMiB)})
	return nil
}
