package overload

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	busyMessage       = "the bridge is busy"
	planMigrationPath = "/fairlead.admin.v1.AdminService/PlanMigration"
	validatePath      = "/fairlead.clouddriver.v1.ClouddriverService/ValidateManifests"
)

// burst is a number of equal, concurrent requests.
type burst struct {
	count int
	send  func(context.Context) (response string, err error)
	// want is part of the response to a request that the bridge has processed.
	want string
}

// requireAll returns a burst that fails if the bridge rejects any of its requests.
func (b burst) requireAll() burst {
	send := b.send
	b.send = func(ctx context.Context) (string, error) {
		response, err := send(ctx)
		if strings.Contains(response, busyMessage) {
			return "", errors.New(response)
		}
		return response, err
	}
	return b
}

// run requires that the bridge processes some requests, and asks the senders of all others to retry.
func (b burst) run(ctx context.Context) error {
	var processed atomic.Int64
	var group errgroup.Group
	for range b.count {
		group.Go(func() error {
			response, err := b.send(ctx)
			if err != nil || strings.Contains(response, busyMessage) {
				return err
			}
			if !strings.Contains(response, b.want) {
				return fmt.Errorf("got %.500q, want %q", response, b.want)
			}
			processed.Add(1)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if processed.Load() == 0 {
		return fmt.Errorf("all %d requests were rejected", b.count)
	}
	return nil
}

func (p *fixture) adminSender(path, body string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) { return p.postAdmin(ctx, path, strings.NewReader(body)) }
}

func (p *fixture) pluginSender(path, contentType, body string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		response, err := post(ctx, p.Bridges[0].Plugin+path, p.Bridges[0].PluginSecretFile, contentType,
			strings.NewReader(body))
		return appendDecodedStderr(response), err
	}
}

// applySender returns a function that applies a manifest of a kind that does not exist.
func (p *fixture) applySender(fields string) func(context.Context) (string, error) {
	manifest := `{"apiVersion":"v1","kind":"Unknown","metadata":{"name":"a"},` + fields + "}"
	message := fmt.Sprintf(`{"account":%q,"arguments":["apply","-o","json","-f","-"],"stdin":%q}`,
		p.Clusters[0].Account, base64.StdEncoding.EncodeToString([]byte(manifest)))
	return p.pluginSender(executePath, "application/connect+json", string(envelope([]byte(message))))
}

// consoleSender returns a function that posts a form with the cookies of a login, if any.
func (p *fixture) consoleSender(page, form string, cookies []*http.Cookie) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		status, _, err := p.postForm(ctx, page, form, cookies)
		return status, err
	}
}

func (p *fixture) postForm(ctx context.Context, page, form string, cookies []*http.Cookie) (
	status string, newCookies []*http.Cookie, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.Bridges[0].Admin+"/console/"+page,
		strings.NewReader(form))
	if err != nil {
		return "", nil, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, cookie := range cookies {
		request.AddCookie(cookie)
	}

	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return "", nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable {
		return busyMessage, nil, nil
	}
	return response.Status, response.Cookies(), nil
}

func (p *fixture) bursts(t *testing.T) map[string][]burst {
	token, err := os.ReadFile(p.Bridges[0].AdminTokenFile)
	must.NoError(t, err)
	_, cookies, err := p.postForm(t.Context(), "login", "token="+url.QueryEscape(string(token)), nil)
	must.NoError(t, err)

	text := strings.Repeat("x", 20<<20)
	form := "text=" + text[:2<<20-100]
	rest := burst{40, p.adminSender("/v1/accounts", `{"name":"a","environment":"`+text+`"}`), "400"}
	api := burst{40, p.adminSender(planMigrationPath, `{"unknown":"`+text+`"}`), "invalid_argument"}
	plugin := burst{40, p.applySender(`"text":"` + text[:15<<20] + `"`), `"exit"`}
	ordinary := burst{300, p.applySender(`"text":"` + text[:100<<10] + `"`), `"exit"`}.requireAll()
	elements := `{"scope":{"accounts":["*"],"entries":[` + strings.Repeat("{},", 350_000) + "{}]}}"
	manifests := `{"manifests":[` + strings.Repeat("{},", 7e6) + "{}]}"
	return map[string][]burst{
		"REST":             {rest},
		"admin API":        {api},
		"plugin":           {plugin},
		"all endpoints":    {rest, plugin, ordinary},
		"console":          {{600, p.consoleSender("join/kubeconfig", form, cookies), "400"}},
		"login":            {{600, p.consoleSender("login", form, nil), "401"}},
		"admin elements":   {{60, p.adminSender(planMigrationPath, elements), "too many entries"}},
		"plugin elements":  {{4, p.pluginSender(validatePath, "application/json", manifests), "too many elements"}},
		"medium manifests": {{200, p.applySender(`"a":[` + strings.Repeat(`{"":0},`, 32_000) + "0]"), `"exit"`}},
	}
}

// stall starts requests of the largest size, and never sends their bodies.
func stall(t *testing.T, endpoint, path, token string) {
	for range 20 {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", strings.TrimPrefix(endpoint, "http://"))
		must.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n", path, token, limits.RequestBytes)
		must.NoError(t, err)
	}
}

func (p *fixture) testStalledSenders(t *testing.T) {
	bridge := p.Bridges[0]
	text := strings.Repeat("x", 4<<20)
	stall(t, bridge.Plugin, validatePath, "wrong")
	for _, path := range []string{planMigrationPath, "/v1/accounts", "/console/join/kubeconfig", "/console/login"} {
		stall(t, bridge.Admin, path, "wrong")
	}
	request := burst{1, p.adminSender(planMigrationPath, `{"unknown":"`+text+`"}`), "invalid_argument"}
	must.NoError(t, request.run(t.Context()))

	token, err := os.ReadFile(bridge.AdminTokenFile)
	must.NoError(t, err)
	stall(t, bridge.Admin, planMigrationPath, strings.TrimSpace(string(token)))
	deploy := burst{1, p.applySender(`"text":"` + text + `"`), `"exit"`}
	must.NoError(t, deploy.run(t.Context()))
}

func TestConcurrentRequests_BridgeSurvivesUnderMemoryCap(t *testing.T) {
	p := &fixture{Env: testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, MemoryLimits: memoryLimits,
	})}
	var err error
	p.admin, err = p.Bridges[0].AdminClient()
	must.NoError(t, err)
	pid := p.Bridges[0].PID
	must.NoError(t, exec.CommandContext(t.Context(), "prlimit", memoryCapFlag, fmt.Sprint("--pid=", pid)).Run())

	t.Run("stalled senders", p.testStalledSenders)
	for name, bursts := range p.bursts(t) {
		t.Run(name, func(t *testing.T) {
			ctx := must.Context(t, 3*time.Minute)
			resetPeakRSS(t, pid)
			stopReads := p.startBackgroundReads(ctx)
			var group errgroup.Group
			for _, b := range bursts {
				group.Go(func() error { return b.run(ctx) })
			}
			must.NoError(t, group.Wait())
			must.NoError(t, stopReads())

			peak := peakRSS(t, pid)
			t.Logf("at most %d MiB", peak>>20)
			if limit := memoryLimits[testenv.BridgeProgram]; peak > limit {
				t.Errorf("the bridge exceeded its limit of %d MiB", limit>>20)
			}
		})
	}
}
