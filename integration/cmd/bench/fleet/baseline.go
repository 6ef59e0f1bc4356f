package fleet

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
)

// tlsBaseline is the cost of the same number of agents for a server that does only TLS. It is a lower bound for any
// bridge.
type tlsBaseline struct {
	// connectSeconds is the time for all agents to connect with a client certificate.
	connectSeconds float64
	// heartbeatCPUPercent is the percentage of the machine's CPU that one side needs when each agent sends a few bytes
	// at every heartbeat and receives them back.
	heartbeatCPUPercent float64
}

// heartbeatInterval is the default of the bridge's agents.heartbeat setting.
const heartbeatInterval = 15 * time.Second

// measureTLSBaseline opens one connection for each agent and exchanges one heartbeat on each.
func measureTLSBaseline(ctx context.Context, agents int) (b tlsBaseline, err error) {
	config, err := mutualTLSConfig()
	if err != nil {
		return b, err
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		return b, err
	}
	defer func() { err = errors.Join(err, listener.Close()) }()
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return // the listener is closed
			}
			go func() { _, _ = io.Copy(c, c) }() // until the client closes the connection
		}
	}()
	connections := make([]*tls.Conn, agents)
	defer func() {
		for _, c := range connections {
			if c != nil {
				_ = c.Close()
			}
		}
	}()
	began := time.Now()
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(100)
	for i := range connections {
		group.Go(func() error {
			c, err := (&net.Dialer{}).DialContext(groupCtx, "tcp", listener.Addr().String())
			if err != nil {
				return err
			}
			connections[i] = tls.Client(c, config)
			return echo(connections[i]) // the reply shows that the server has read the certificate
		})
	}
	if err := group.Wait(); err != nil {
		return b, err
	}
	b.connectSeconds = time.Since(began).Seconds()

	used, began := figure.CPUSeconds(os.Getpid()), time.Now()
	for _, c := range connections {
		if err := echo(c); err != nil {
			return b, err
		}
		if err := backoff.Sleep(ctx, heartbeatInterval/time.Duration(agents)); err != nil {
			return b, err
		}
	}
	const ends = 2
	b.heartbeatCPUPercent = 100 * (figure.CPUSeconds(os.Getpid()) - used) / time.Since(began).Seconds() /
		float64(runtime.NumCPU()) / ends
	return b, nil
}

func echo(c *tls.Conn) error {
	frame := make([]byte, 32)
	if _, err := c.Write(frame); err != nil {
		return err
	}
	_, err := io.ReadFull(c, frame)
	return err
}

// mutualTLSConfig returns a TLS configuration for both client and server. They share one certificate, of the type that
// agents and bridges use.
func mutualTLSConfig() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"bare"}, IsCA: true, BasicConstraintsValid: true}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseCertificate(certificate)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		RootCAs:      pool,
		ServerName:   "bare",
		ClientCAs:    pool,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		MinVersion:   tls.VersionTLS13,
	}, nil
}
