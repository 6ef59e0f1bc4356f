package requestbudget

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

const validatePath = clouddriverv1connect.ClouddriverServiceValidateManifestsProcedure

func newRequest(body []byte) *http.Request {
	r := httptest.NewRequest(http.MethodPost, validatePath, bytes.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	return r
}

// admit admits a request until the test ends, and checks that its handler would get the whole body.
func admit(t *testing.T, b *Budget, size int) error {
	t.Helper()
	r := newRequest(make([]byte, size))
	release, err := b.Admit(httptest.NewRecorder(), r)
	if err != nil {
		return err
	}
	t.Cleanup(release)
	if n, err := io.Copy(io.Discard, r.Body); n != int64(size) || err != nil {
		t.Errorf("read %d of %d bytes: %v", n, size, err)
	}
	return nil
}

// fullBudget returns a budget that has no room for large requests.
func fullBudget(t *testing.T) *Budget {
	b := ForPlugin()
	for range limits.PluginBudgetBytes / limits.RequestBytes {
		must.NoError(t, admit(t, b, limits.RequestBytes))
	}
	return b
}

func requireCode(t *testing.T, err error, want connect.Code) {
	t.Helper()
	if connect.CodeOf(err) != want {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestBudget_RejectsAfterBoundedWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := fullBudget(t).Limit(http.NotFoundHandler())
		start := time.Now()
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, newRequest(make([]byte, limits.SmallRequestBytes+1)))

		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "retry") {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
		if waited := time.Since(start); waited != limits.RequestQueueTimeout {
			t.Errorf("waited %s", waited)
		}
	})
}

func TestBudget_AdmitsOrdinaryWorkWhileFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := fullBudget(t)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		for range 3 { // These also fill the first stage.
			waiting.Go(func() { requireCode(t, admit(t, b, limits.RequestBytes), connect.CodeUnavailable) })
		}
		synctest.Wait()

		start := time.Now()
		for size, count := range map[int]int{
			limits.UnbudgetedRequestBytes: limits.Operations, 100 << 10: 400, limits.SmallRequestBytes: 4,
		} {
			for range count {
				must.NoError(t, admit(t, b, size))
			}
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("waited %s", waited)
		}
	})
}

func TestBudget_LongRequestsStopCounting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := fullBudget(t)
		time.Sleep(limits.ReservationTTL)
		must.NoError(t, admit(t, b, limits.RequestBytes))
	})
}

func TestRelease_EndsReservationBeforeHandlerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := ForAdmin()
		w := httptest.NewRecorder()
		b.Limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requireCode(t, admit(t, b, limits.RequestBytes), connect.CodeUnavailable)
			Release(r.Context())
			must.NoError(t, admit(t, b, limits.RequestBytes))
			w.WriteHeader(http.StatusNoContent)
		})).ServeHTTP(w, newRequest(make([]byte, limits.RequestBytes)))
		if w.Code != http.StatusNoContent {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
	})
}

func TestBudget_CountsShortRequestsThatAreLargeInMemory(t *testing.T) {
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err := writer.Write(make([]byte, limits.RequestBytes))
	must.NoError(t, err)
	must.NoError(t, writer.Close())
	gzipped := newRequest(compressed.Bytes())
	gzipped.Header.Set("Content-Encoding", "gzip")

	const manifestsField = 2
	emptyManifest := protowire.AppendBytes(protowire.AppendTag(nil, manifestsField, protowire.BytesType), nil)
	binary := newRequest(bytes.Repeat(emptyManifest, 30_000))
	binary.Header.Set("Content-Type", "application/proto")

	twoMessages := newRequest(make([]byte, 10))
	twoMessages.Header.Set("Content-Type", "application/connect+json")

	for name, r := range map[string]*http.Request{
		"JSON": newRequest(bytes.Repeat([]byte("{},"), 10_000)), "gzip": gzipped, "protobuf": binary,
		"two messages": twoMessages,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, err := fullBudget(t).Admit(httptest.NewRecorder(), r)
				requireCode(t, err, connect.CodeUnavailable)
			})
		})
	}
}

func TestBudget_ReadsBodyOfUnknownLength(t *testing.T) {
	for _, size := range []int{0, limits.UnbudgetedRequestBytes + 1, maxBodyBytes, maxBodyBytes + 1} {
		r := newRequest(make([]byte, size))
		r.ContentLength = -1
		release, err := ForPlugin().Admit(httptest.NewRecorder(), r)
		if size > maxBodyBytes {
			requireCode(t, err, connect.CodeResourceExhausted)
			continue
		}
		must.NoError(t, err)
		release()
		if n, _ := io.Copy(io.Discard, r.Body); n != int64(size) {
			t.Errorf("got %d of %d bytes", n, size)
		}
	}
}

// pipeListener accepts in-memory connections, which work with the clock of package synctest.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, isOpen := <-l; isOpen {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (pipeListener) Close() error   { return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// post sends a request of the largest size at the given rate, and returns the response.
func (l pipeListener) post(bytesPerSecond int) string {
	client, server := net.Pipe()
	l <- server
	var sender sync.WaitGroup
	defer sender.Wait()
	defer client.Close()
	sender.Go(func() {
		_, err := fmt.Fprintf(client, "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n", limits.RequestBytes)
		for sent := 0; err == nil && bytesPerSecond > 0 && sent < limits.RequestBytes; sent += bytesPerSecond {
			_, err = client.Write(make([]byte, bytesPerSecond))
			time.Sleep(time.Second)
		}
	})
	response, _ := io.ReadAll(client) // The caller checks the content.
	return string(response)
}

func TestBudget_EvictsSlowSenders(t *testing.T) {
	for name, c := range map[string]struct {
		newBudget      func() *Budget
		bytesPerSecond int
		timeout        time.Duration
	}{
		"plugin stalls":   {ForPlugin, 0, limits.PluginReceiveTimeout},
		"plugin trickles": {ForPlugin, 1, limits.PluginReceiveTimeout},
		"user stalls":     {ForAdmin, 0, limits.ClientIdleTimeout},
		"user trickles":   {ForAdmin, 1, limits.AdminReceiveTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := c.newBudget()
				listener := make(pipeListener)
				ctx, cancel := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer close(listener)
				defer cancel()
				running.Go(func() {
					server := &http.Server{Handler: b.Limit(http.NotFoundHandler())}
					_ = httplimits.Serve(ctx, server, listener, 10, time.Second, nil) // The responses are checked.
				})

				var senders sync.WaitGroup
				defer senders.Wait()
				for range b.receiving.maxBytes / limits.RequestBytes {
					senders.Go(func() {
						if got := listener.post(c.bytesPerSecond); !strings.Contains(got, "did not arrive") {
							t.Errorf("a slow sender got %q", got)
						}
					})
				}
				time.Sleep(c.timeout - time.Second)
				must.NoError(t, admit(t, b, limits.SmallRequestBytes))
				if got := listener.post(limits.RequestBytes); !strings.Contains(got, "404 Not Found") {
					t.Errorf("a fast sender got %q", got)
				}
			})
		})
	}
}
