package fastreads

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// queryProxy is a TCP proxy between Clouddriver and its database that stalls or fails queries by their text.
type queryProxy struct {
	address string

	mu          sync.Mutex
	target      string
	stalls      map[string]*stall
	failingText string
}

// stall is one query that never reaches the database.
type stall struct {
	started chan struct{}
	// abandoned receives a value when Clouddriver closes the connection.
	abandoned chan struct{}
}

func startQueryProxy(t *testing.T) *queryProxy {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	p := &queryProxy{address: listener.Addr().String(), stalls: map[string]*stall{}}

	// Clouddriver needs its database during the cleanup, after the test's context has ended.
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var connections sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		connections.Wait()
	})
	connections.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			connections.Go(func() { p.serve(ctx, client) })
		}
	})
	return p
}

// intercept routes a connection pool through the proxy, and makes the driver send each query as plain text.
func (p *queryProxy) intercept(pool map[string]any) error {
	address, err := url.Parse(strings.TrimPrefix(pool["jdbcUrl"].(string), "jdbc:"))
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = address.Host

	address.Host = p.address
	address.RawQuery = "sslMode=DISABLED"
	if address.Scheme == "postgresql" {
		address.RawQuery = "sslmode=disable&prepareThreshold=0"
	}
	pool["jdbcUrl"] = "jdbc:" + address.String()
	return nil
}

// stallNext stalls the next query that contains the text.
func (p *queryProxy) stallNext(text string) *stall {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stalls[text] = &stall{started: make(chan struct{}, 1), abandoned: make(chan struct{}, 1)}
	return p.stalls[text]
}

// failAll closes the connection of each query that contains the text. An empty text ends the failures.
func (p *queryProxy) failAll(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failingText = text
}

func (p *queryProxy) takeFault(query []byte) (stalled *stall, fails bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for text, s := range p.stalls {
		if bytes.Contains(query, []byte(text)) {
			delete(p.stalls, text)
			return s, false
		}
	}
	return nil, p.failingText != "" && bytes.Contains(query, []byte(p.failingText))
}

func (p *queryProxy) serve(ctx context.Context, client net.Conn) {
	closeClient := func() { _ = client.Close() }
	defer closeClient()
	stop := context.AfterFunc(ctx, closeClient)
	defer stop()

	p.mu.Lock()
	target := p.target
	p.mu.Unlock()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}

	var responses sync.WaitGroup
	responses.Go(func() {
		_, _ = io.Copy(client, server)
		closeClient()
	})
	p.forwardQueries(server, client)
	_ = server.Close()
	responses.Wait()
}

// forwardQueries relies on the drivers sending a short query in one write.
func (p *queryProxy) forwardQueries(server io.Writer, client io.Reader) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		stalled, fails := p.takeFault(buffer[:n])
		if fails {
			return
		}
		if stalled != nil {
			stalled.started <- struct{}{}
			_, _ = io.Copy(io.Discard, client)
			stalled.abandoned <- struct{}{}
			return
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}
