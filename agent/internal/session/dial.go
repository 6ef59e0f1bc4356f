package session

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/proto/link"
)

// dialer creates gRPC connections to bridges.
type dialer struct {
	cfg     Config
	proxies *netproxy.Environment
}

func newDialer(cfg Config) (*dialer, error) {
	if !cfg.Plaintext {
		if _, err := cfg.Trust.TLSConfig(cfg.Address, nil); err != nil {
			return nil, err
		}
	}
	d := &dialer{cfg: cfg, proxies: netproxy.FromEnvironment(os.Getenv)}
	if _, err := d.proxyFor(cfg.Address); err != nil {
		return nil, err
	}
	return d, nil
}

// proxyFor returns the outbound proxy for address, or nil if the connection is direct.
func (d *dialer) proxyFor(address string) (*netproxy.Proxy, error) {
	if d.cfg.NoProxy {
		return nil, nil
	}
	return d.proxies.ForAddress(address)
}

// dial creates a client connection. certificate is the TLS client certificate, and may be nil.
func (d *dialer) dial(address string, certificate *tls.Certificate) (*grpc.ClientConn, error) {
	proxy, err := d.proxyFor(address)
	if err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if !d.cfg.Plaintext {
		cfg, err := d.cfg.Trust.TLSConfig(address, func() *tls.Certificate { return certificate })
		if err != nil {
			return nil, err
		}
		transport = newExplainingCredentials(cfg, proxy != nil)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(link.MaxFrameBytes),
			grpc.MaxCallSendMsgSize(link.MaxFrameBytes)),
		grpc.WithDisableServiceConfig(),
		grpc.WithWriteBufferSize(maxWriteBytes),
		// Disable gRPC's own proxy support, which sends plain HTTP to every proxy, regardless of the URL's scheme.
		grpc.WithNoProxy(),
		grpc.WithUserAgent("fairlead-agent/" + d.cfg.AgentInfo.GetVersion()),
		// Use static flow control windows. Dynamic window sizing sends a ping after each small incoming frame. After a
		// restart, those pings would cost more bytes than the comparison of cache digests with the bridge.
		grpc.WithStaticStreamWindowSize(flowControlWindowBytes), grpc.WithStaticConnWindowSize(flowControlWindowBytes),
	}
	if d.cfg.ProxyTokenSource != nil {
		options = append(options, grpc.WithPerRPCCredentials(bearerCredentials{d.cfg.ProxyTokenSource,
			d.cfg.Plaintext}))
	}
	if proxy != nil {
		// The passthrough scheme leaves name resolution to the proxy.
		return grpc.NewClient("passthrough:///"+address, append(options, grpc.WithContextDialer(proxy.Dial))...)
	}
	return grpc.NewClient(address, append(options, grpc.WithContextDialer(dialDirect))...)
}

// connectTimeout limits a TCP handshake, and allows for two lost packets. A Service or a load balancer can route an
// attempt to a pod that no longer exists. The agent must try again while operations still wait for it, which they do
// for 15 seconds by default. gRPC's own limit of 20 seconds still applies to the TLS handshake with a busy bridge.
const connectTimeout = 4 * time.Second

// dialDirect connects to a resolved address. It disables TCP keepalive, because a session has its own heartbeat.
func dialDirect(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: connectTimeout, KeepAlive: -1}).DialContext(ctx, "tcp", address)
}

// explainingCredentials are TLS credentials that explain a failed handshake, before gRPC reduces the error to text.
type explainingCredentials struct {
	credentials.TransportCredentials

	usesProxy bool
}

func newExplainingCredentials(cfg *tls.Config, usesProxy bool) explainingCredentials {
	verify := cfg.VerifyConnection
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if err != nil && len(state.PeerCertificates) > 0 {
			return explainCertificateError(err, state.PeerCertificates[0])
		}
		return err
	}
	return explainingCredentials{credentials.NewTLS(cfg), usesProxy}
}

// ClientHandshake implements credentials.TransportCredentials.
func (c explainingCredentials) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if c.usesProxy && errors.As(err, &tls.RecordHeaderError{}) {
		// Some web servers respond to CONNECT with 200 and a page, which looks like an open tunnel.
		return nil, nil, fmt.Errorf("%w. Also check that the outbound proxy (HTTPS_PROXY) is a forward proxy, and not "+
			"a web server or a login page", explainHandshakeError(err))
	}
	if err != nil {
		return nil, nil, explainHandshakeError(err)
	}
	return conn, info, nil
}

// Clone implements credentials.TransportCredentials.
func (c explainingCredentials) Clone() credentials.TransportCredentials {
	return explainingCredentials{c.TransportCredentials.Clone(), c.usesProxy}
}

// flowControlWindowBytes is how much unread data a bridge may send, such as an operation's input or a page of requested
// keys. With a 100 ms round trip, the bridge can send this much ten times per second.
const flowControlWindowBytes = 1 << 20

// maxWriteBytes limits each write, and therefore each TLS record. For as long as a connection lasts, the bridge keeps a
// buffer for its largest record.
const maxWriteBytes = 4 << 10
