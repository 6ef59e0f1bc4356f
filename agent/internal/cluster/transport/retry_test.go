package transport

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

// throttlingServer is a fake API server that serves a limited number of concurrent requests with a delay, and responds
// to all others with 429.
type throttlingServer struct {
	mu                   sync.Mutex
	freeSlots, throttled int
	latency              time.Duration
	served, bodies       int
}

// simulatedCaller makes the requests of one goroutine independent of the order in which goroutines are scheduled.
type simulatedCaller struct {
	// latency is unique to the caller, so that requests that are sent together arrive in a fixed order.
	latency time.Duration
	jitter  func(time.Duration) time.Duration
}

type simulatedCallerKey struct{}

// seededJitter returns a replacement for rand.N that is safe for concurrent use.
func seededJitter(seeds *rand.Rand) func(time.Duration) time.Duration {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
	return func(limit time.Duration) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(random.Int64N(int64(limit)))
	}
}

func (c *throttlingServer) RoundTrip(req *http.Request) (*http.Response, error) {
	caller, _ := req.Context().Value(simulatedCallerKey{}).(simulatedCaller)
	time.Sleep(caller.latency)
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	if c.freeSlots == 0 {
		c.throttled++
		c.mu.Unlock()
		return newResponse(http.StatusTooManyRequests, "1"), nil
	}
	c.freeSlots--
	c.mu.Unlock()
	time.Sleep(c.latency/2 + caller.jitter(c.latency))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.freeSlots++
	c.served++
	if string(body) == "change" {
		c.bodies++
	}
	return newResponse(http.StatusOK, ""), nil
}

func newResponse(code int, retryAfter string) *http.Response {
	resp := &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("{}"))}
	if retryAfter != "" {
		resp.Header.Set("Retry-After", retryAfter)
	}
	return resp
}

// Several agents overload one API server. Every request must succeed, and none may wait many times longer than the
// others.
func TestTransport_IsFairUnderThrottling(t *testing.T) {
	t.Run("fast responses", func(t *testing.T) {
		if round, p99 := simulateLoad(t, &throttlingServer{freeSlots: 50, latency: 100 * time.Millisecond}, 20, 20,
			30); p99 > 5*round {
			t.Errorf("p99 is %s where a round takes %s", p99, round)
		}
	})
	// A real API server queues accepted requests for a second or two, and rejects the others immediately.
	t.Run("slow responses and fast rejections", func(t *testing.T) {
		const agents, callers, capacity, latency = 50, 40, 450, 1500 * time.Millisecond
		// The wait if all requests were served strictly in order.
		const fairWait = agents * callers * latency / capacity
		if _, p99 := simulateLoad(t, &throttlingServer{freeSlots: capacity, latency: latency}, agents, callers,
			6); p99 > fairWait*7/2 {
			t.Errorf("p99 is %s where each could wait %s", p99, fairWait)
		}
	})
}

// simulateLoad sends rounds requests from every caller of every agent. It returns the mean duration of a round and the
// p99 request latency.
func simulateLoad(t *testing.T, server *throttlingServer, agents, callers, rounds int) (mean, p99 time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var latencies []time.Duration
		var wg sync.WaitGroup
		start, seeds := time.Now(), seed.Rand(t)
		for agent := range agents {
			b := &Transport{Context: t.Context(), Next: server, RateLimiter: rate.NewLimiter(rate.Inf, 0),
				ConcurrencyLimiter: NewConcurrencyLimiter()}
			b.ConcurrencyLimiter.jitter = seededJitter(seeds)
			for n := range callers {
				caller := simulatedCaller{latency: time.Duration(1 + agent*callers + n), jitter: seededJitter(seeds)}
				ctx := context.WithValue(t.Context(), simulatedCallerKey{}, caller)
				wg.Go(func() {
					// Callers start one by one, each after the previous request has arrived.
					time.Sleep(caller.latency * time.Duration(agents*callers+1))
					for range rounds {
						sentAt := time.Now()
						req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://api/x",
							strings.NewReader("change"))
						if err != nil {
							t.Error(err)
							return
						}
						resp, err := b.RoundTrip(req)
						if err != nil || resp.StatusCode != http.StatusOK {
							t.Errorf("%v %v", resp, err)
							return
						}
						_ = resp.Body.Close()
						mu.Lock()
						latencies = append(latencies, time.Since(sentAt))
						mu.Unlock()
					}
				})
			}
		}
		wg.Wait()
		total := agents * callers * rounds
		if server.served != total || server.bodies != total {
			t.Errorf("%d answered, %d with their body; want %d", server.served, server.bodies, total)
		}
		slices.Sort(latencies)
		mean = time.Since(start) / time.Duration(rounds)
		p99 = latencies[len(latencies)*99/100]
		t.Logf("%s for a round, p50 %s, p99 %s, slowest %s; %d throttled", mean, latencies[len(latencies)/2], p99, latencies[len(latencies)-1],
			server.throttled)
	})
	return mean, p99
}

func TestTransport_Returns429AfterRetryTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Transport{Context: t.Context(), Next: &throttlingServer{}, RateLimiter: rate.NewLimiter(rate.Inf, 0),
			ConcurrencyLimiter: NewConcurrencyLimiter()}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://api/x",
			strings.NewReader("change"))
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		resp, err := b.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") != "" ||
			time.Since(start) > throttleRetryTimeout {
			t.Errorf("%d after %s, Retry-After %q", resp.StatusCode, time.Since(start), resp.Header.Get("Retry-After"))
		}
	})
}

// failingServer is a fake API server that counts its requests, and responds to each with status 500.
type failingServer struct{ requests int }

func (s *failingServer) RoundTrip(*http.Request) (*http.Response, error) {
	s.requests++
	return &http.Response{StatusCode: http.StatusInternalServerError, Body: http.NoBody}, nil
}

func TestTransport_RetriesOnlyReadsAfterServerError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for method, want := range map[string]int{http.MethodGet: 1 + maxReadRetries, http.MethodPatch: 1} {
			server := &failingServer{}
			tr := Transport{Context: t.Context(), Next: server, RateLimiter: rate.NewLimiter(rate.Inf, 0),
				RetryReads: true}
			resp, err := tr.RoundTrip(httptest.NewRequestWithContext(t.Context(), method, "/", nil))
			if err != nil || resp.Body.Close() != nil || server.requests != want {
				t.Errorf("%s: got %d requests and the error %v, want %d requests", method, server.requests, err, want)
			}
		}
	})
}
