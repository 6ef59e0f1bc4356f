package transport

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

// crowded is a fake API server that answers so many requests at once, each after a while, and refuses all others.
type crowded struct {
	mu               sync.Mutex
	room, refused    int
	after            time.Duration
	answered, bodies int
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

func (c *crowded) RoundTrip(req *http.Request) (*http.Response, error) {
	caller, _ := req.Context().Value(simulatedCallerKey{}).(simulatedCaller)
	time.Sleep(caller.latency)
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	if c.room == 0 {
		c.refused++
		c.mu.Unlock()
		return answer(http.StatusTooManyRequests, "1"), nil
	}
	c.room--
	c.mu.Unlock()
	time.Sleep(c.after/2 + caller.jitter(c.after))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.room++
	c.answered++
	if string(body) == "change" {
		c.bodies++
	}
	return answer(http.StatusOK, ""), nil
}

func answer(code int, retryAfter string) *http.Response {
	resp := &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("{}"))}
	if retryAfter != "" {
		resp.Header.Set("Retry-After", retryAfter)
	}
	return resp
}

// Agents share an API server that takes fewer requests than they have: each request is answered, and none waits many
// times as long as the others.
func TestRequestsKeepTheirOrderWhileAnAPIServerHasTooMany(t *testing.T) {
	t.Run("fast responses", func(t *testing.T) {
		if round, p99 := share(t, &crowded{room: 50, after: 100 * time.Millisecond}, 20, 20, 30); p99 > 5*round {
			t.Errorf("p99 is %s where a round takes %s", p99, round)
		}
	})
	// A real one has a queue: what it takes waits for a second or two, and what it does not is refused at once.
	t.Run("slow responses and fast rejections", func(t *testing.T) {
		const agents, callers, room, after = 50, 40, 450, 1500 * time.Millisecond
		const even = agents * callers * after / room // if all were served strictly in turn
		if _, p99 := share(t, &crowded{room: room, after: after}, agents, callers, 6); p99 > even*7/2 {
			t.Errorf("p99 is %s where each could wait %s", p99, even)
		}
	})
}

// share has each caller of each agent send its rounds, and tells how long a round took, and p99 of a request.
func share(t *testing.T, server *crowded, agents, callers, rounds int) (mean, p99 time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var took []time.Duration
		var all sync.WaitGroup
		began, seeds := time.Now(), seed.Rand(t)
		for agent := range agents {
			b := &Transport{Context: t.Context(), Next: server, Limiter: rate.NewLimiter(rate.Inf, 0), Gate: NewGate()}
			b.Gate.jitter = seededJitter(seeds)
			for n := range callers {
				caller := simulatedCaller{latency: time.Duration(1 + agent*callers + n), jitter: seededJitter(seeds)}
				ctx := context.WithValue(t.Context(), simulatedCallerKey{}, caller)
				all.Go(func() {
					// Callers start one by one, each after the previous request has arrived.
					time.Sleep(caller.latency * time.Duration(agents*callers+1))
					for range rounds {
						asked := time.Now()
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
						took = append(took, time.Since(asked))
						mu.Unlock()
					}
				})
			}
		}
		all.Wait()
		total := agents * callers * rounds
		if server.answered != total || server.bodies != total {
			t.Errorf("%d answered, %d with their body; want %d", server.answered, server.bodies, total)
		}
		slices.Sort(took)
		mean = time.Since(began) / time.Duration(rounds)
		p99 = took[len(took)*99/100]
		t.Logf("%s for a round, p50 %s, p99 %s, slowest %s; %d throttled", mean, took[len(took)/2], p99, took[len(took)-1],
			server.refused)
	})
	return mean, p99
}

func TestWhoIsRefusedForLongIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Transport{Context: t.Context(), Next: &crowded{}, Limiter: rate.NewLimiter(rate.Inf, 0), Gate: NewGate()}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://api/x",
			strings.NewReader("change"))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		resp, err := b.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") != "" ||
			time.Since(began) > throttleRetryTimeout {
			t.Errorf("%d after %s, Retry-After %q", resp.StatusCode, time.Since(began), resp.Header.Get("Retry-After"))
		}
	})
}
