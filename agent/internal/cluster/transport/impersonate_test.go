package transport

import (
	"context"
	"net/http"
	"testing"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// headerRecorder records the headers of the last request.
type headerRecorder struct{ headers http.Header }

func (s *headerRecorder) RoundTrip(req *http.Request) (*http.Response, error) {
	s.headers = req.Header
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: req}, nil
}

func TestSetCaller_AttributesRequests(t *testing.T) {
	recorder := &headerRecorder{}
	c := &Transport{Context: context.Background(), Next: recorder, RateLimiter: rate.NewLimiter(rate.Inf, 1)}
	sendRequest := func() http.Header {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://kube.example.com/api", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("User-Agent", "kubectl/1")
		response, err := c.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if req.Header.Get("User-Agent") != "kubectl/1" {
			t.Error("the caller's request was changed")
		}
		return recorder.headers
	}
	caller := &linkv1.Caller{User: "zoë (ops)", Execution: "01JF"}
	if err := c.SetCaller(caller, config.Impersonation{}); err != nil {
		t.Fatal(err)
	}
	if got := sendRequest().Get("User-Agent"); got != "kubectl/1 (user zo___ops_; execution 01JF)" {
		t.Error(got)
	}
	impersonation := config.Impersonation{Enabled: true, Prefix: "s:", Groups: []string{"a", "b"}}
	for _, user := range []string{"", " ", "anonymous", "Anonymous", " anonymous", "[anonymous]", "anonymousUser",
		"__unrestricted_user__"} {
		c.headers = nil
		anonymous := &linkv1.Caller{User: user}
		if err := c.SetCaller(anonymous, impersonation); err != nil {
			t.Fatal(err)
		}
		if h := sendRequest(); IsAuthenticated(anonymous) || h.Get("Impersonate-User")+
			h.Get("Impersonate-Group") != "" {
			t.Errorf("the user %q is impersonated: %v", user, h)
		}
	}
	if !IsAuthenticated(&linkv1.Caller{User: "anonymous@example.com"}) {
		t.Error("a user whose name only starts with anonymous is not authenticated")
	}
	// HTTP drops the spaces around a header value, so the API server would see another user.
	for _, user := range []string{" system:admin", "alice "} {
		if err := c.SetCaller(&linkv1.Caller{User: user}, config.Impersonation{Enabled: true}); err == nil {
			t.Errorf("the user %q is accepted", user)
		}
	}
	if err := c.SetCaller(caller, impersonation); err != nil {
		t.Fatal(err)
	}
	if h := sendRequest(); h.Get("Impersonate-User") != "s:zoë (ops)" || len(h.Values("Impersonate-Group")) != 2 ||
		h.Get("Impersonate-Extra-Fairlead.io%2fexecution") != "01JF" {
		t.Errorf("%v", h)
	}
}
