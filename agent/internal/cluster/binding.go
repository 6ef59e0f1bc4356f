package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/connrotation"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file keeps an account's requests from reaching any cluster but the one that its name is bound to. Only the
// requests for a cluster's UID are exempt.

// uidTTL is how long a UID that was read stays valid. New credentials and lost connections end that earlier. The TTL
// covers a proxy that keeps its connections open while the cluster behind it is rebuilt.
const uidTTL = time.Second

// errOtherCluster means that a request was not sent, because it would have reached the wrong cluster.
var errOtherCluster = errors.New("the account's credentials are for a different cluster")

// identityCheckKey is a context key that marks the requests for a cluster's UID.
type identityCheckKey struct{}

// uidReading is the result of one request for a cluster's UID.
type uidReading struct {
	// uid is empty if the credentials may not read it.
	uid    string
	readAt time.Time
	// lostConnections is the value of the transport's counter before the request.
	lostConnections uint64
}

// SetBoundCluster limits the account to the cluster with the given identifiers. An empty list allows any cluster.
func (c *Cluster) SetBoundCluster(bound []string) {
	wasBlocked := c.isOtherCluster()
	c.boundCluster.Store(&bound)
	if wasBlocked {
		wake.Notify(c.configChanged)
	}
}

// isOtherCluster reports whether the last known identity differs from the bound cluster.
func (c *Cluster) isOtherCluster() bool {
	bound := c.boundCluster.Load()
	return bound != nil && !clusterid.IsSame(*bound, c.Identity())
}

// checkBinding returns an error unless t leads to the bound cluster.
func (c *Cluster) checkBinding(ctx context.Context, t *credentialedTransport) error {
	bound := c.boundCluster.Load()
	if bound == nil || ctx.Value(identityCheckKey{}) != nil {
		return nil
	}

	actual := t.clusterIdentity
	if clusterid.UID(*bound) != "" {
		uid, err := c.recentUID(ctx, t)
		if err != nil {
			return err
		}
		actual = withUID(actual, uid)
	}
	if clusterid.IsSame(*bound, actual) {
		return nil
	}
	return fmt.Errorf(`%w (expected %s, found %s); run "fairlead status" for the fix`, errOtherCluster,
		clusterid.Format(*bound), clusterid.Format(actual))
}

// recentUID returns the UID of the cluster that t leads to, or "" if the credentials may not read it. Concurrent
// callers do not share a request, so that each has its own deadline and counts toward its own limits.
func (c *Cluster) recentUID(ctx context.Context, t *credentialedTransport) (string, error) {
	lost := t.lostConnections.Load()
	if last := t.lastUID.Load(); last != nil && last.lostConnections == lost && time.Since(last.readAt) < uidTTL {
		return last.uid, nil
	}

	id, err := identifyCluster(ctx, c.connection.restConfig(&transport.Transport{
		Context:      ctx,
		Next:         pinnedTransport{c.connection.transports, t},
		RateLimiter:  rate.NewLimiter(rate.Inf, 0),
		MaxBodyBytes: maxResponseBytes,
	}))
	if err != nil {
		return "", err
	}
	t.lastUID.Store(&uidReading{uid: id.uid, readAt: time.Now(), lostConnections: lost})
	c.recordIdentity(t, id.uid)
	return id.uid, nil
}

// pinnedTransport sends requests with one set of credentials, even if the account has switched to others.
type pinnedTransport struct {
	set    *transportSet
	pinned *credentialedTransport
}

// RoundTrip implements http.RoundTripper.
func (p pinnedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return p.set.send(p.pinned, request)
}

// failUnsentRequest returns the error of checkBinding as the result of request. Callers then handle rejected
// credentials, throttling and network errors as usual.
func failUnsentRequest(request *http.Request, err error) (*http.Response, error) {
	if request.Body != nil {
		_ = request.Body.Close()
	}
	if networkErr, ok := errors.AsType[*url.Error](err); ok {
		return nil, networkErr.Err
	}
	statusErr, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		return nil, err
	}

	status := statusErr.Status()
	header := http.Header{"Content-Type": {"text/plain"}}
	if seconds, ok := apierrors.SuggestsClientDelay(err); ok {
		header.Set("Retry-After", fmt.Sprint(seconds))
	}
	return &http.Response{StatusCode: int(status.Code), Header: header, Request: request,
		Body: io.NopCloser(strings.NewReader(status.Message))}, nil
}

// countLostConnections returns a dial function whose connections increment lost when they end.
func countLostConnections(dial connrotation.DialFunc, lost *atomic.Uint64) connrotation.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &countedConn{Conn: conn, lost: lost}, nil
	}
}

type countedConn struct {
	net.Conn

	lost *atomic.Uint64
}

// Read implements net.Conn. It counts a failure before any request can see that failure and retry.
func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		c.lost.Add(1)
	}
	return n, err
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.lost.Add(1)
	return c.Conn.Close()
}
