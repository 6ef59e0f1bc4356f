package transport

import (
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// An overloaded API server rejects requests with 429 and Retry-After (API Priority and Fairness). A plain retry would
// queue behind all newer requests, so some requests would wait many times longer than others. A throttled request
// therefore keeps its position, and the ConcurrencyLimiter reduces concurrency until the API server accepts requests
// again.

const (
	// throttleRetryTimeout is how long a request is retried before the 429 is returned to the caller.
	throttleRetryTimeout = time.Minute
	// minThrottleDelay is the shortest time for which the ConcurrencyLimiter pauses after a 429.
	minThrottleDelay = 50 * time.Millisecond
	// maxDrainBytes limits how much of a 429 body is read so that the connection can be reused.
	maxDrainBytes = 64 << 10
	// readRetryDelay is the delay before a failed read is repeated. It doubles for each of the maxReadRetries.
	readRetryDelay, maxReadRetries = 200 * time.Millisecond, 4
)

// roundTripWithRetry waits for a slot in the ConcurrencyLimiter, sends req, and retries on 429.
func (t *Transport) roundTripWithRetry(req *http.Request) (*http.Response, error) {
	slot, err := t.ConcurrencyLimiter.acquire(req.Context(), t.IsRead)
	if err != nil {
		return nil, err
	}
	for start := time.Now(); ; {
		sentAt := time.Now()
		resp, err := t.Next.RoundTrip(req)
		if err != nil {
			t.ConcurrencyLimiter.release(slot)
			return nil, err
		}
		pause, throttled := throttleDelay(resp, t.ConcurrencyLimiter.jitter)
		if !throttled {
			t.ConcurrencyLimiter.recordAccepted(time.Since(sentAt))
			t.ConcurrencyLimiter.release(slot)
			return resp, nil
		}
		if t.ConcurrencyLimiter.shouldLogThrottling() {
			slog.Warn("API server is throttling requests; operations are waiting to retry", "server", req.URL.Host)
		}
		if time.Since(start)+pause > throttleRetryTimeout || req.Body != nil && req.GetBody == nil {
			t.ConcurrencyLimiter.release(slot)
			resp.Header.Del("Retry-After") // Prevent client-go from starting its own retries.
			return resp, nil
		}
		// Drain the body so that the connection can be reused. An error only prevents the reuse.
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes)
		_ = resp.Body.Close()
		if err := t.ConcurrencyLimiter.requeue(req.Context(), slot, pause); err != nil {
			return nil, err
		}
		if req.GetBody != nil {
			if req.Body, err = req.GetBody(); err != nil {
				t.ConcurrencyLimiter.release(slot)
				return nil, err
			}
		}
	}
}

// throttleDelay reports whether resp is a 429 with Retry-After, and how long the ConcurrencyLimiter should pause. The
// pause is shorter than Retry-After, because the limiter lets only a few of the waiting requests retry.
func throttleDelay(resp *http.Response, jitter func(time.Duration) time.Duration) (pause time.Duration,
	throttled bool) {
	seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
	if resp.StatusCode != http.StatusTooManyRequests || err != nil || seconds < 0 {
		return 0, false
	}
	retryAfter := time.Duration(seconds) * time.Second
	// Jitter spreads out agents that were throttled together.
	return max(minThrottleDelay, retryAfter/10+jitter(retryAfter/5+1)), true
}

type sendFunc = func(*http.Request) (*http.Response, error)

// withReadRetries repeats a read after a server error. client-go itself repeats a read whose response has Retry-After,
// or whose connection was reset.
func withReadRetries(send sendFunc) sendFunc {
	return func(req *http.Request) (*http.Response, error) {
		for retries := 0; ; retries++ {
			resp, err := send(req)
			if err != nil || resp.StatusCode < http.StatusInternalServerError || retries == maxReadRetries ||
				resp.Header.Get("Retry-After") != "" {
				return resp, err
			}
			_ = resp.Body.Close()
			if err := backoff.Sleep(req.Context(), readRetryDelay<<retries); err != nil {
				return nil, err
			}
		}
	}
}
