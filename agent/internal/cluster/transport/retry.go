package transport

import (
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"
)

// An API server refuses requests while it has too many (429, API priority and fairness), and says when to come again.
// Whoever comes again would stand behind all that came meanwhile, and some would wait many times as long as others. So
// a refused request keeps its place in the order, and the gate lets fewer through until the API server takes them.

const (
	// refusalPatience is how long a request is sent again; then the caller is told.
	throttleRetryTimeout = time.Minute
	// leastPause is how long nobody enters after a refusal, at least.
	minThrottleDelay = 50 * time.Millisecond
	// maximumRefusal bounds the text of a refusal that is read so that its connection can be used again.
	maxDrainBytes = 64 << 10
)

// inOrder sends a request when its turn comes, and again while the API server has too many.
func (t *Transport) roundTripWithRetry(req *http.Request) (*http.Response, error) {
	seq, err := t.Gate.acquire(req.Context())
	if err != nil {
		return nil, err
	}
	for start := time.Now(); ; {
		sentAt := time.Now()
		resp, err := t.Next.RoundTrip(req)
		if err != nil {
			t.Gate.release()
			return nil, err
		}
		pause, throttled := throttleDelay(resp, t.Gate.jitter)
		if !throttled {
			t.Gate.recordAccepted(time.Since(sentAt))
			t.Gate.release()
			return resp, nil
		}
		if t.Gate.shouldLogThrottling() {
			slog.Warn("API server is throttling requests; operations are waiting to retry", "server", req.URL.Host)
		}
		if time.Since(start)+pause > throttleRetryTimeout || req.Body != nil && req.GetBody == nil {
			t.Gate.release()
			resp.Header.Del("Retry-After") // client-go would begin anew
			return resp, nil
		}
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes) // a connection that breaks is not used again
		_ = resp.Body.Close()
		if err := t.Gate.requeue(req.Context(), seq, pause); err != nil {
			return nil, err
		}
		if req.GetBody != nil {
			if req.Body, err = req.GetBody(); err != nil {
				t.Gate.release()
				return nil, err
			}
		}
	}
}

// refusal tells whether an API server has too many requests, and for how long nobody is to enter. That is less than it
// asks of each request, because of all that wait one alone asks again.
func throttleDelay(resp *http.Response, jitter func(time.Duration) time.Duration) (pause time.Duration,
	throttled bool) {
	seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
	if resp.StatusCode != http.StatusTooManyRequests || err != nil || seconds < 0 {
		return 0, false
	}
	retryAfter := time.Duration(seconds) * time.Second
	// agents that are refused together do not come together
	return max(minThrottleDelay, retryAfter/10+jitter(retryAfter/5+1)), true
}
