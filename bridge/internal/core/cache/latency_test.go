package cache_test

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
)

// latencyProxy is a TCP proxy that adds a fixed delay in each direction, without limiting throughput.
type latencyProxy struct {
	listener    net.Listener
	serverAddr  string
	oneWayDelay atomic.Int64 // time.Duration
	wg          sync.WaitGroup
}

func newLatencyProxy(t *testing.T, server string) *latencyProxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &latencyProxy{listener: listener, serverAddr: server}
	d.wg.Go(d.accept)
	t.Cleanup(func() {
		_ = listener.Close()
		d.wg.Wait()
	})
	return d
}

func (d *latencyProxy) accept() {
	for {
		client, err := d.listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", d.serverAddr)
		if err != nil {
			_ = client.Close()
			continue
		}
		d.wg.Go(func() { d.forward(server, client) })
		d.wg.Go(func() { d.forward(client, server) })
	}
}

// forward copies bytes from one connection to the other, with the delay, until the source closes.
func (d *latencyProxy) forward(to, from net.Conn) {
	type chunk struct {
		bytes []byte
		due   time.Time
	}
	inFlight := make(chan chunk, 4096)
	d.wg.Go(func() {
		defer func() { _ = to.Close() }()
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.bytes) // a failed connection has no reader
		}
	})
	defer close(inFlight)
	for {
		buffer := make([]byte, 64<<10)
		n, err := from.Read(buffer)
		if n > 0 {
			inFlight <- chunk{buffer[:n], time.Now().Add(time.Duration(d.oneWayDelay.Load()))}
		}
		if err != nil {
			return
		}
	}
}

// testHighLatency writes to a database with a round-trip time of 300 ms. Writes that arrive during a transaction must
// share the next one, so that the writer keeps up. An attach from another bridge must succeed, although those
// transactions lock its fence.
func testHighLatency(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	proxy := newLatencyProxy(t, d.Address(t))
	metrics := prometheus.NewRegistry()
	b := newFixture(t, d.WithAddress(t, proxy.listener.Addr().String()), cache.Options{Metrics: metrics})
	const accounts, writes = 20, 60
	for i := range accounts {
		account := fmt.Sprint("a", i)
		b.attach(account)
		b.mustWrite(account, 1, putRowChange(account, podKey("p"), ""), putLinkChange(newKey("replicaSet", "web", "r"),
			podKey("p")))
	}
	before, _ := transactionStats(t, metrics)
	direct := d.Open(t)

	proxy.oneWayDelay.Store(int64(150 * time.Millisecond))
	start := time.Now()
	var last []<-chan cache.Result
	for n := range writes {
		for i := range accounts {
			account := fmt.Sprint("a", i)
			done := b.submit(account, 1, putRowChange(account, podKey(fmt.Sprint("p", n%5)), fmt.Sprint(n)),
				putLinkChange(newKey("replicaSet", "web", "r"), podKey(fmt.Sprint("p", n%5))))
			if n == writes-1 {
				last = append(last, done)
			}
		}
	}
	// Another bridge attaches an account while its writes are in progress.
	if epoch, _, err := direct.Attach(t.Context(), "a0", "elsewhere", 0); err != nil || epoch != 2 {
		t.Errorf("an attach during the writes: epoch %d, %v", epoch, err)
	}
	for i, done := range last {
		if r := b.await(done); r.Err != nil && i > 0 || len(r.Rejections) > 0 {
			t.Errorf("account a%d: %v, rejected %v", i, r.Err, r.Rejections)
		}
	}
	t.Logf("%d writes of 2 changes in %s", accounts*writes, time.Since(start).Round(time.Millisecond))
	proxy.oneWayDelay.Store(0)
	count, sum := transactionStats(t, metrics)
	if count -= before; count > accounts*writes/20 {
		t.Errorf("%d transactions for %d writes", count, accounts*writes)
	}
	t.Logf("%d transactions, %.0f writes", count, sum)
	for i := 1; i < accounts; i++ {
		if n := b.CountRows(t, "cats_v1_pod", "agent LIKE ? AND body LIKE ?", fmt.Sprintf("a%d/%%", i),
			`%"`+fmt.Sprint(writes-1)+`"%`); n != 1 {
			t.Errorf("account a%d: its last state is stored %d times", i, n)
		}
	}
}

// transactionStats returns the number of committed transactions, and the total number of writes in them.
func transactionStats(t *testing.T, metrics prometheus.Gatherer) (count int, writes float64) {
	t.Helper()
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if strings.HasSuffix(f.GetName(), "cache_transaction_writes") {
			h := f.GetMetric()[0].GetHistogram()
			return int(h.GetSampleCount()), h.GetSampleSum()
		}
	}
	t.Fatal("the writer has no such metric")
	return 0, 0
}
