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

// StreamLimits are what a proxy that knows HTTP/2 holds streams to, each by itself, while their connection lives on:
// Envoy's stream_idle_timeout and max_stream_duration, and their like. 0: there is none.
type StreamLimits struct {
	// Idle ends a stream on which nothing came for so long, either way; Age one that is older.
	IdleTimeout, MaxAge time.Duration
}

// HTTP2 is a proxy that ends TLS and passes on what comes stream by stream, as ingress controllers, meshes and cloud
// balancers do.
type HTTP2Proxy struct {
	address   string
	server    *http.Server
	transport *http.Transport
	stopped   chan struct{}
	limits    atomic.Pointer[StreamLimits]
	// idle and old count the streams that were ended.
	idleResets, maxAgeResets atomic.Int64
}

// ListenHTTP2 makes a proxy that shows a certificate, and passes streams on to a target that speaks HTTP/2 without TLS.
// Close ends it.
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
		_ = p.server.ServeTLS(listener, "", "") // it ends by Close
	}()
	return p, nil
}

// Address is where it listens.
func (p *HTTP2Proxy) Address() string { return p.address }

// Limit holds streams to these limits, those that are open too.
func (p *HTTP2Proxy) SetLimits(l StreamLimits) { p.limits.Store(&l) }

// Ended tells how many streams were ended because they were idle, and because they were old.
func (p *HTTP2Proxy) ResetCounts() (idle, maxAge int64) {
	return p.idleResets.Load(), p.maxAgeResets.Load()
}

// Close ends all connections.
func (p *HTTP2Proxy) Close() {
	_ = p.server.Close()
	<-p.stopped
	p.transport.CloseIdleConnections()
}

// pass hands a stream on until it ends, or reaches a limit.
func (p *HTTP2Proxy) proxyStream(w http.ResponseWriter, r *http.Request, next http.Handler) {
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

// watchInterval is how exact limits are.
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
	lastActivity atomic.Int64 // when something came last, Unix nanoseconds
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
