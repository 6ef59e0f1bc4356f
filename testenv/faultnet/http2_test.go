package faultnet_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func newCertificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must.NoError(t, err)
	parsed, err := x509.ParseCertificate(der)
	must.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

// http2Fixture opens streams on one connection to an echo server behind an HTTP/2 proxy.
type http2Fixture struct {
	t      *testing.T
	proxy  *faultnet.HTTP2Proxy
	client *http.Client
}

func newHTTP2Fixture(t *testing.T) *http2Fixture {
	t.Helper()
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	echo := &http.Server{ReadHeaderTimeout: testTimeout, Protocols: protocols,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			control := http.NewResponseController(w)
			w.Header().Set("Trailer", "Grpc-Status")
			_ = control.Flush()
			buffer := make([]byte, 100)
			for {
				n, err := r.Body.Read(buffer)
				if _, writeErr := w.Write(buffer[:n]); writeErr != nil || control.Flush() != nil {
					return
				}
				if err != nil {
					w.Header().Set("Grpc-Status", "0")
					return
				}
			}
		})}
	done := make(chan struct{})
	go func() { defer close(done); _ = echo.Serve(listener) }()
	pair, pool := newCertificate(t)
	proxy, err := faultnet.ListenHTTP2(pair, listener.Addr().String())
	must.NoError(t, err)
	clientProtocols := &http.Protocols{}
	clientProtocols.SetHTTP2(true)
	transport := &http.Transport{Protocols: clientProtocols,
		TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		proxy.Close()
		_ = echo.Close()
		<-done
	})
	return &http2Fixture{t, proxy, &http.Client{Transport: transport}}
}

// echoStream is an open stream to the echo server.
type echoStream struct {
	t           *testing.T
	requestBody *io.PipeWriter
	resp        *http.Response
}

func (s *http2Fixture) openStream() *echoStream {
	s.t.Helper()
	read, write := io.Pipe()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "https://"+s.proxy.Address(), read)
	must.NoError(s.t, err)
	resp, err := s.client.Do(request)
	must.NoError(s.t, err)
	s.t.Cleanup(func() { _ = write.Close(); _ = resp.Body.Close() })
	return &echoStream{s.t, write, resp}
}

// roundTrip writes a word and reads the echo.
func (o *echoStream) roundTrip() error {
	if _, err := io.WriteString(o.requestBody, "word"); err != nil {
		return err
	}
	_, err := io.ReadFull(o.resp.Body, make([]byte, 4))
	return err
}

func TestHTTP2Proxy_ResetsOnlyIdleAndOldStreams(t *testing.T) {
	s := newHTTP2Fixture(t)
	completed := s.openStream()
	must.NoError(t, completed.roundTrip())
	must.NoError(t, completed.requestBody.Close())
	if _, err := io.Copy(io.Discard, completed.resp.Body); err != nil ||
		completed.resp.Trailer.Get("Grpc-Status") != "0" {
		t.Errorf("a stream ends with %v, %v", completed.resp.Trailer, err)
	}
	quiet, busy := s.openStream(), s.openStream()
	must.NoError(t, quiet.roundTrip())
	s.proxy.SetLimits(faultnet.StreamLimits{IdleTimeout: 10 * shortDelay})
	for idle := int64(0); idle == 0; idle, _ = s.proxy.ResetCounts() {
		must.NoError(t, busy.roundTrip())
	}
	if err := quiet.roundTrip(); err == nil {
		t.Error("an idle stream was not reset")
	}
	s.proxy.SetLimits(faultnet.StreamLimits{})
	must.NoError(t, busy.roundTrip())
	s.proxy.SetLimits(faultnet.StreamLimits{MaxAge: shortDelay})
	for err := error(nil); err == nil; {
		err = busy.roundTrip()
	}
	if _, old := s.proxy.ResetCounts(); old != 1 {
		t.Errorf("%d streams reached the maximum age, want 1", old)
	}
	s.proxy.SetLimits(faultnet.StreamLimits{})
	must.NoError(t, s.openStream().roundTrip())
}
