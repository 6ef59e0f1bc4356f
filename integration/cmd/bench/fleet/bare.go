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

// bare is what the same agents cost a server that does nothing but TLS: what no bridge can do without.
type tlsBaseline struct {
	// connect is how long all take to connect, each with its certificate, in seconds.
	connectSeconds float64
	// answer is the share of the machine, in per cent, that one end needs when each agent sends a few bytes at each
	// heartbeat and gets them back.
	heartbeatCPUPercent float64
}

// heartbeat is the bridge's default of agents.heartbeat.
const heartbeatInterval = 15 * time.Second

// measureBare opens as many connections as there are agents, and has each answered once.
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
				return // it is closed
			}
			go func() { _, _ = io.Copy(c, c) }() // until the other end closes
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
			return echo(connections[i]) // the server has read the certificate by then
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

// mutual is the TLS of both ends, which have one certificate, of the kind that agents and bridges have.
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
