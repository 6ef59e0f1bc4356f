package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

const (
	// streamErrorTimeout is how long a failed read waits for the kubelet to send the cause on the error stream.
	streamErrorTimeout  = time.Second
	maxStreamErrorBytes = 4 << 10
)

// errPortFailed means that the kubelet accepted the session, but could not connect to the port.
var errPortFailed = errors.New("the connection failed")

// dial opens a port-forward session for one connection. Sessions are not shared, because a stream that fails or
// stalls affects every other stream of its session.
func (c *Client) dial(ctx context.Context, pod bridgePod, port int) (net.Conn, error) {
	u, address := c.newUpgradeRequest(), c.subresourceRequest(pod, "portforward").URL()
	conn, err := callWithTimeout(ctx, requestTimeout, func(context.Context) (*forwardedConn, error) {
		websocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(address, u.config)
		if err != nil {
			return nil, err
		}
		transport, upgrader, err := spdy.RoundTripperFor(u.config)
		if err != nil {
			return nil, err
		}
		fallback := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, address)
		session, _, err := portforward.NewFallbackDialerForStreaming(websocket, fallback, shouldUseSPDY).
			Dial(portforward.PortForwardProtocolV1Name)
		if err != nil {
			return nil, err
		}
		conn, err := openStreams(session, port)
		if err != nil {
			return nil, errors.Join(err, session.Close())
		}
		return conn, nil
	}, func(conn *forwardedConn) { _ = conn.Close() })

	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, errPortFailed):
		return nil, err // The caller explains this like a failure of the first read, which has the same causes.
	case u.responseStatusCode.Load() == http.StatusUnauthorized:
		return nil, c.explainUnauthorized()
	case u.responseStatusCode.Load() == http.StatusForbidden:
		return nil, errorf(Denied, `cannot forward a port to %s: %v; request the RBAC permission "create" on `+
			`"pods/portforward"`, c.describePod(pod), err)
	}
	return nil, errorf(Unavailable, "cannot forward a port to %s: %v; retry, or check the pod with: %s",
		c.describePod(pod), err, c.kubectlCommand("describe pod "+pod.Name))
}

// openStreams creates the pair of streams that the port-forward protocol requires for a connection.
func openStreams(session httpstream.Connection, port int) (*forwardedConn, error) {
	open := func(streamType string) (httpstream.Stream, error) {
		headers := http.Header{}
		headers.Set(corev1.StreamType, streamType)
		headers.Set(corev1.PortHeader, strconv.Itoa(port))
		headers.Set(corev1.PortForwardRequestIDHeader, "0")
		return session.CreateStream(headers)
	}
	errorStream, err := open(corev1.StreamTypeError)
	if err != nil {
		return nil, err
	}
	// Close the client's side of the error stream, because only the kubelet writes to it.
	if err := errorStream.Close(); err != nil {
		return nil, err
	}
	conn := &forwardedConn{session: session, errorStreamDone: make(chan struct{})}
	go func() {
		defer close(conn.errorStreamDone)
		if message, _ := io.ReadAll(io.LimitReader(errorStream, maxStreamErrorBytes)); len(message) > 0 {
			conn.streamError = errors.New(string(message))
		}
	}()
	conn.dataStream, err = open(corev1.StreamTypeData)
	if err != nil { // If the port is closed, the kubelet's reset of the stream can overtake its reply.
		return nil, fmt.Errorf("%w: %w", errPortFailed, conn.explain(err))
	}
	return conn, nil
}

// forwardedConn is a TCP connection to a pod. It has no deadlines; an HTTP transport closes it to cancel a request.
type forwardedConn struct {
	session    httpstream.Connection
	dataStream httpstream.Stream
	closeOnce  sync.Once
	// errorStreamDone is closed when the error stream has ended and streamError is final.
	errorStreamDone chan struct{}
	streamError     error
}

func (c *forwardedConn) Read(p []byte) (int, error) {
	n, err := c.dataStream.Read(p)
	if err == nil {
		return n, nil
	}
	return n, c.explain(err)
}

// explain returns the kubelet's cause for an error of the data stream, or else that error.
func (c *forwardedConn) explain(err error) error {
	select {
	case <-c.errorStreamDone:
		return cmp.Or(c.streamError, err)
	case <-time.After(streamErrorTimeout):
		return err
	}
}

func (c *forwardedConn) Write(p []byte) (int, error) { return c.dataStream.Write(p) }

// Close closes the session in the background, because closing writes to a network connection that may have stalled.
func (c *forwardedConn) Close() error {
	c.closeOnce.Do(func() { go func() { _ = c.session.Close() }() })
	return nil
}

func (*forwardedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*forwardedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*forwardedConn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (*forwardedConn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (*forwardedConn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }
