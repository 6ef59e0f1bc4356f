package transport

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"golang.org/x/time/rate"
)

// This test uses a stub server, because a real API server cannot produce these faults on demand.
func TestTransport_AbortsStalledOrOversizedResponse(t *testing.T) {
	released := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "begun")
		w.(http.Flusher).Flush()
		if r.URL.Path == "/stalls" {
			<-released
			return
		}
		_, _ = w.Write(make([]byte, 1<<20))
	}))
	defer server.Close()
	defer close(released)
	for _, test := range []struct {
		path string
		want error
	}{{"/stalls", ErrStalled}, {"/stalls?limit=500", ErrStalled}, {"/long", ErrBodyTooLarge}, {"/long?limit=500", nil},
		{"/long?watch=true", nil}} {
		b := &Transport{Context: t.Context(), Next: http.DefaultTransport, RateLimiter: rate.NewLimiter(rate.Inf, 1),
			MaxBodyBytes: 1 << 10, StallTimeout: time.Minute}
		if errors.Is(test.want, ErrStalled) { // On a busy machine, any response could hit the short timeout.
			b.StallTimeout = 50 * time.Millisecond
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+test.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := b.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(response.Body); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", test.path, err, test.want)
		}
		_ = response.Body.Close()
	}
}
