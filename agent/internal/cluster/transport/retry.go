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
	refusalPatience = time.Minute
	// leastPause is how long nobody enters after a refusal, at least.
	leastPause = 50 * time.Millisecond
	// maximumRefusal bounds the text of a refusal that is read so that its connection can be used again.
	maximumRefusal = 64 << 10
)

// inOrder sends a request when its turn comes, and again while the API server has too many.
func (b *Transport) inOrder(req *http.Request) (*http.Response, error) {
	number, err := b.Gate.enter(req.Context())
	if err != nil {
		return nil, err
	}
	for began := time.Now(); ; {
		sent := time.Now()
		resp, err := b.Next.RoundTrip(req)
		if err != nil {
			b.Gate.leave()
			return nil, err
		}
		pause, refused := refusal(resp, b.Gate.jitter)
		if !refused {
			b.Gate.answered(time.Since(sent))
			b.Gate.leave()
			return resp, nil
		}
		if b.Gate.news() {
			slog.Warn("API server is throttling requests; operations are waiting to retry", "server", req.URL.Host)
		}
		if time.Since(began)+pause > refusalPatience || req.Body != nil && req.GetBody == nil {
			b.Gate.leave()
			resp.Header.Del("Retry-After") // client-go would begin anew
			return resp, nil
		}
		_, _ = io.CopyN(io.Discard, resp.Body, maximumRefusal) // a connection that breaks is not used again
		_ = resp.Body.Close()
		if err := b.Gate.comeAgain(req.Context(), number, pause); err != nil {
			return nil, err
		}
		if req.GetBody != nil {
			if req.Body, err = req.GetBody(); err != nil {
				b.Gate.leave()
				return nil, err
			}
		}
	}
}

// refusal tells whether an API server has too many requests, and for how long nobody is to enter. That is less than it
// asks of each request, because of all that wait one alone asks again.
func refusal(resp *http.Response, jitter func(time.Duration) time.Duration) (pause time.Duration, refused bool) {
	seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
	if resp.StatusCode != http.StatusTooManyRequests || err != nil || seconds < 0 {
		return 0, false
	}
	asked := time.Duration(seconds) * time.Second
	return max(leastPause, asked/10+jitter(asked/5+1)), true // agents that are refused together do not come together
}
