package httplimits

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc/test/bufconn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testServer is an HTTP server on an in-memory listener, so that tests can use synctest.
type testServer struct {
	t        *testing.T
	listener *bufconn.Listener
	server   *http.Server
	serveErr chan error
}

func newTestServer(t *testing.T, maxConns int, handler http.HandlerFunc) *testServer {
	t.Helper()
	protocols := &http.Protocols{}
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	p := &testServer{t: t, listener: bufconn.Listen(4 << 10), serveErr: make(chan error, 1),
		server: &http.Server{Handler: handler, Protocols: protocols, IdleTimeout: time.Hour}}
	applyLimits(p.server, maxConns)
	go func() { p.serveErr <- p.server.Serve(p.listener) }()
	return p
}

func (p *testServer) stop() {
	_ = p.server.Close()
	if err := <-p.serveErr; !errors.Is(err, http.ErrServerClosed) {
		p.t.Error(err)
	}
}

func (p *testServer) dial(text string) net.Conn {
	p.t.Helper()
	c, err := p.listener.Dial()
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err := io.WriteString(c, text); err != nil {
		p.t.Fatal(err)
	}
	return c
}

// readStatusLine returns the status line of a response, or "" if the connection closed without one.
func readStatusLine(c net.Conn) string {
	_ = c.SetReadDeadline(time.Now().Add(2 * time.Hour))
	line, err := bufio.NewReader(c).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err.Error()
	}
	return strings.TrimSpace(line)
}

const postHeader = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n"

func TestServe_ClosesIncompleteRequests(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"body is not read": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) },
		"body is read": func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.ReadAll(r.Body); err != nil {
				w.WriteHeader(http.StatusUnauthorized)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestServer(t, 10, handler)
			defer p.stop()
			start := time.Now()
			c := p.dial(postHeader + "half")
			if got := readStatusLine(c); got != "HTTP/1.1 401 Unauthorized" || time.Since(start) > 2*time.Minute {
				t.Errorf("%s: %q after %s", name, got, time.Since(start))
			}
			if _, err := io.Copy(io.Discard, c); err != nil || time.Since(start) > 2*time.Minute {
				t.Errorf("%s: the connection is still open: %v after %s", name, err, time.Since(start))
			}
		})
	}
}

func TestServe_AcceptsSlowBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestServer(t, 10, func(w http.ResponseWriter, r *http.Request) {
			content, err := io.ReadAll(r.Body)
			time.Sleep(time.Hour) // Simulate a long operation.
			if err != nil || r.Context().Err() != nil {
				content = fmt.Append(nil, err, r.Context().Err())
			}
			w.Header().Set("Got", string(content))
			w.WriteHeader(http.StatusAccepted)
		})
		defer p.stop()
		c := p.dial("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n")
		for _, letter := range "slow!" {
			time.Sleep(50 * time.Second)
			_, _ = io.WriteString(c, string(letter))
		}
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusAccepted || response.Header.Get("Got") != "slow!" {
			t.Errorf("%v", response)
		}
	})
}

func TestServe_TimesOutEndlessBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elapsed := make(chan time.Duration, 1)
		p := newTestServer(t, 10, func(_ http.ResponseWriter, r *http.Request) {
			start := time.Now()
			_, _ = io.ReadAll(r.Body)
			elapsed <- time.Since(start)
		})
		defer p.stop()
		c := p.dial(postHeader)
		for start := time.Now(); len(elapsed) == 0 && time.Since(start) < 2*requestReadTimeout; {
			time.Sleep(45 * time.Second)
			_, _ = io.WriteString(c, "x") // The write fails once the connection is closed.
		}
		if got := <-elapsed; got != requestReadTimeout {
			t.Errorf("the request timed out after %s", got)
		}
		_ = c.Close()
	})
}

func TestServe_DisconnectsClientThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elapsed := make(chan time.Duration, 1)
		p := newTestServer(t, 10, func(w http.ResponseWriter, _ *http.Request) {
			start := time.Now()
			for range 100 {
				if _, err := w.Write(make([]byte, 1<<20)); err != nil {
					break
				}
			}
			elapsed <- time.Since(start)
		})
		defer p.stop()
		c := p.dial("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		if got := <-elapsed; got != clientIdleTimeout {
			t.Errorf("the answer timed out after %s", got)
		}
		_ = c.Close()
	})
}

// A watch or a command can produce no output for a long time.
func TestServe_KeepsIdleStreamOpen(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestServer(t, 10, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				for _, word := range []string{"first ", "second"} {
					_, _ = io.WriteString(w, word)
					w.(http.Flusher).Flush()
					time.Sleep(time.Hour)
				}
			})
			defer p.stop()
			protocols := &http.Protocols{}
			protocols.SetHTTP1(!http2)
			protocols.SetUnencryptedHTTP2(http2)
			transport := &http.Transport{Protocols: protocols,
				DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
					return p.listener.DialContext(ctx)
				}}
			defer transport.CloseIdleConnections()
			response, err := (&http.Client{Transport: transport}).Post("http://x/",
				"text/plain", strings.NewReader("x"))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			if err != nil || string(text) != "first second" || response.ProtoAtLeast(2, 0) != http2 {
				t.Errorf("%s: %q %v", response.Proto, text, err)
			}
		})
	}
}

func TestServe_EvictsIdleConnectionForProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		p := newTestServer(t, 3, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/long" {
				<-release
			}
		})
		defer p.stop()
		long := p.dial("GET /long HTTP/1.1\r\nHost: x\r\n\r\n")
		synctest.Wait()
		first := p.dial("")
		time.Sleep(time.Second)
		second := p.dial("")
		time.Sleep(time.Second)
		if got := readStatusLine(p.dial("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")); got != "HTTP/1.1 200 OK" {
			t.Errorf("the probe got %q", got)
		}
		if got := readStatusLine(first); got != "" {
			t.Errorf("the longest-idle connection got %q", got)
		}
		_, _ = io.WriteString(second, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		if got := readStatusLine(second); got != "HTTP/1.1 200 OK" {
			t.Errorf("the newer idle connection got %q", got)
		}
		close(release)
		if got := readStatusLine(long); got != "HTTP/1.1 200 OK" {
			t.Errorf("a running request got %q", got)
		}
	})
}

func TestServe_RejectsConnectionsWhileAllAreBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		p := newTestServer(t, 2, func(http.ResponseWriter, *http.Request) { <-release })
		defer p.stop()
		const get = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
		busy := []net.Conn{p.dial(get), p.dial(get)}
		synctest.Wait()
		third, err := p.listener.Dial()
		if err != nil {
			t.Fatal(err)
		}
		if got := readStatusLine(third); got != "" {
			t.Errorf("a third got %q", got)
		}
		close(release)
		for _, c := range busy {
			if got := readStatusLine(c); got != "HTTP/1.1 200 OK" {
				t.Errorf("a running request got %q", got)
			}
		}
	})
}
