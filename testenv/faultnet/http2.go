package faultnet

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// StreamLimits are per-stream limits of an HTTP/2 proxy, like Envoy's stream_idle_timeout and max_stream_duration. They
// reset a stream but leave its connection open. Zero means no limit.
type StreamLimits struct {
	// IdleTimeout resets a stream with no data in either direction for that long. MaxAge resets a stream that is older
	// than that.
	IdleTimeout, MaxAge time.Duration
}

// HTTP2Proxy terminates TLS and forwards each stream separately, as ingress controllers, service meshes and cloud load
// balancers do.
type HTTP2Proxy struct {
	address   string
	server    *http.Server
	transport *http.Transport
	stopped   chan struct{}
	limits    atomic.Pointer[StreamLimits]
	authorize atomic.Pointer[func(*http.Request) bool]
	// idleResets and maxAgeResets count the streams that reached each limit.
	idleResets, maxAgeResets atomic.Int64
}

// ListenHTTP2 starts a proxy that serves the certificate and forwards streams to a cleartext HTTP/2 target. The caller
// must close it.
func ListenHTTP2(certificate tls.Certificate, target string) (*HTTP2Proxy, error) {
	listener, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	p := &HTTP2Proxy{
		address:   listener.Addr().String(),
		transport: &http.Transport{Protocols: protocols},
		stopped:   make(chan struct{}),
	}
	p.limits.Store(&StreamLimits{})
	discardLog := log.New(io.Discard, "", 0)
	next := &httputil.ReverseProxy{Transport: p.transport, FlushInterval: -1, ErrorLog: discardLog,
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: target}) }}
	p.server = &http.Server{
		ReadHeaderTimeout: time.Minute,
		ErrorLog:          discardLog,
		TLSConfig: &tls.Config{
			Certificates: []tls.Certificate{certificate},
			NextProtos:   []string{"h2"},
			MinVersion:   tls.VersionTLS12,
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.proxyStream(w, r, next) }),
	}
	go func() {
		defer close(p.stopped)
		_ = p.server.ServeTLS(listener, "", "") // returns on Close
	}()
	return p, nil
}

// Address returns the listen address.
func (p *HTTP2Proxy) Address() string { return p.address }

// SetLimits sets the limits for new and open streams.
func (p *HTTP2Proxy) SetLimits(l StreamLimits) { p.limits.Store(&l) }

// SetAuthorizer makes the proxy respond with status 401 to each new stream for which authorize returns false.
func (p *HTTP2Proxy) SetAuthorizer(authorize func(*http.Request) bool) { p.authorize.Store(&authorize) }

// ResetCounts returns the number of streams that reached IdleTimeout and MaxAge.
func (p *HTTP2Proxy) ResetCounts() (idle, maxAge int64) {
	return p.idleResets.Load(), p.maxAgeResets.Load()
}

// Close closes the listener and all connections.
func (p *HTTP2Proxy) Close() {
	_ = p.server.Close()
	<-p.stopped
	p.transport.CloseIdleConnections()
}

// proxyStream forwards a stream until it ends or reaches a limit.
func (p *HTTP2Proxy) proxyStream(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if authorize := p.authorize.Load(); authorize != nil && !(*authorize)(r) {
		http.Error(w, "unauthorized", http.StatusUnauthorized)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	s := &stream{startedAt: time.Now()}
	s.touch()
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() { p.enforceLimits(ctx, cancel, s) })
	r = r.WithContext(ctx)
	r.Body = &activityReader{r.Body, s}
	next.ServeHTTP(&activityWriter{w, s}, r)
}

// limitCheckInterval is the precision with which limits are enforced.
const limitCheckInterval = 50 * time.Millisecond

func (p *HTTP2Proxy) enforceLimits(ctx context.Context, cancel func(), s *stream) {
	ticker := time.NewTicker(limitCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			switch l := p.limits.Load(); {
			case l.IdleTimeout > 0 && now.Sub(time.Unix(0, s.lastActivity.Load())) >= l.IdleTimeout:
				p.idleResets.Add(1)
			case l.MaxAge > 0 && now.Sub(s.startedAt) >= l.MaxAge:
				p.maxAgeResets.Add(1)
			default:
				continue
			}
			cancel()
			return
		}
	}
}

type stream struct {
	startedAt    time.Time
	lastActivity atomic.Int64 // in Unix nanoseconds
}

func (s *stream) touch() { s.lastActivity.Store(time.Now().UnixNano()) }

type activityReader struct {
	io.ReadCloser

	stream *stream
}

func (b *activityReader) Read(into []byte) (int, error) {
	n, err := b.ReadCloser.Read(into)
	if n > 0 {
		b.stream.touch()
	}
	return n, err
}

type activityWriter struct {
	http.ResponseWriter

	stream *stream
}

func (w *activityWriter) Write(b []byte) (int, error) {
	w.stream.touch()
	return w.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController flush.
func (w *activityWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
