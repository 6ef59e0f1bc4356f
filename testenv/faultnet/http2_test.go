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

func certificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	made, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must.NoError(t, err)
	parsed, err := x509.ParseCertificate(made)
	must.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{made}, PrivateKey: key}, pool
}

// streams is a client that opens streams to an echo behind an HTTP/2 proxy, all on one connection.
type streams struct {
	t      *testing.T
	proxy  *faultnet.HTTP2
	client *http.Client
}

func newStreams(t *testing.T) *streams {
	t.Helper()
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	echo := &http.Server{ReadHeaderTimeout: patience, Protocols: protocols,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			control := http.NewResponseController(w)
			w.Header().Set("Trailer", "Grpc-Status")
			_ = control.Flush()
			buffer := make([]byte, 100)
			for {
				n, err := r.Body.Read(buffer)
				if _, failed := w.Write(buffer[:n]); failed != nil || control.Flush() != nil {
					return
				}
				if err != nil {
					w.Header().Set("Grpc-Status", "0")
					return
				}
			}
		})}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = echo.Serve(listener) }()
	pair, pool := certificate(t)
	proxy, err := faultnet.ListenHTTP2(pair, listener.Addr().String())
	must.NoError(t, err)
	over := &http.Protocols{}
	over.SetHTTP2(true)
	transport := &http.Transport{Protocols: over,
		TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		proxy.Close()
		_ = echo.Close()
		<-ended
	})
	return &streams{t, proxy, &http.Client{Transport: transport}}
}

// one is an open stream.
type one struct {
	t      *testing.T
	up     *io.PipeWriter
	answer *http.Response
}

func (s *streams) open() *one {
	s.t.Helper()
	read, write := io.Pipe()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "https://"+s.proxy.Address(), read)
	must.NoError(s.t, err)
	answer, err := s.client.Do(request)
	must.NoError(s.t, err)
	s.t.Cleanup(func() { _ = write.Close(); _ = answer.Body.Close() })
	return &one{s.t, write, answer}
}

// echoes says a word and hears it.
func (o *one) echoes() error {
	if _, err := io.WriteString(o.up, "word"); err != nil {
		return err
	}
	_, err := io.ReadFull(o.answer.Body, make([]byte, 4))
	return err
}

func TestAnHTTP2ProxyEndsStreamsThatAreIdleOrOldAndNoOthers(t *testing.T) {
	s := newStreams(t)
	whole := s.open()
	must.NoError(t, whole.echoes())
	must.NoError(t, whole.up.Close())
	if _, err := io.Copy(io.Discard, whole.answer.Body); err != nil || whole.answer.Trailer.Get("Grpc-Status") != "0" {
		t.Errorf("a stream ends with %v, %v", whole.answer.Trailer, err)
	}
	quiet, busy := s.open(), s.open()
	must.NoError(t, quiet.echoes())
	s.proxy.Limit(faultnet.StreamLimits{Idle: 10 * moment})
	for idle := int64(0); idle == 0; idle, _ = s.proxy.Ended() {
		must.NoError(t, busy.echoes())
	}
	if err := quiet.echoes(); err == nil {
		t.Error("an idle stream was not reset")
	}
	s.proxy.Limit(faultnet.StreamLimits{})
	must.NoError(t, busy.echoes())
	s.proxy.Limit(faultnet.StreamLimits{Age: moment})
	for err := error(nil); err == nil; {
		err = busy.echoes()
	}
	if _, old := s.proxy.Ended(); old != 1 {
		t.Errorf("%d streams reached the maximum age, want 1", old)
	}
	s.proxy.Limit(faultnet.StreamLimits{})
	must.NoError(t, s.open().echoes())
}
